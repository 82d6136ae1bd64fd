#include "image/update/changes.h"

#include <algorithm>
#include <format>
#include <map>

#include "image/update/debian_version.h"
#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::update {
namespace {

constexpr size_t kFixesShown = 12, kNotesShown = 6, kLineShown = 110;

// One issue of one source package, in one release.
struct Issue {
  Fix fix;
  std::string status = {}, fixed_version = {};
};

// Calls `member` with each key of the object that comes next. That reads or skips the key's value.
template <class Member>
Result<> each_member(json::Reader& reader, Member member) {
  if (reader.next() != json::Kind::kObject)
    return reader.failed() ? reader.error() : reader.error_here("expected an object");
  while (reader.next() == json::Kind::kKey) STEPPE_TRY_VOID(member(std::string(reader.text())));
  if (reader.failed()) return reader.error();
  return {};
}

Result<> skip_value(json::Reader& reader) {
  if (!reader.skip()) return reader.error();
  return {};
}

Result<> read_text(json::Reader& reader, std::string& into) {
  if (reader.next() == json::Kind::kString) into = reader.text();
  return skip_value(reader);
}

Result<> read_issue(json::Reader& reader, std::string_view release, Issue& issue) {
  const auto in_release = [&](const std::string& key) {
    if (key == "status") return read_text(reader, issue.status);
    if (key == "fixed_version") return read_text(reader, issue.fixed_version);
    return key == "urgency" ? read_text(reader, issue.fix.urgency) : skip_value(reader);
  };
  const auto in_releases = [&](const std::string& name) {
    return name == release ? each_member(reader, in_release) : skip_value(reader);
  };
  return each_member(reader, [&](const std::string& key) {
    if (key == "description") return read_text(reader, issue.fix.description);
    return key == "releases" ? each_member(reader, in_releases) : skip_value(reader);
  });
}

void judge_issue(const Issue& issue, Change& change) {
  const bool resolved = issue.status == "resolved";
  // The version "0" says that the release never had it, and is older than any.
  if (!resolved || compare_debian(issue.fixed_version, change.source_after) > 0) {
    change.open = change.open.value_or(0) + (issue.fix.urgency == "unimportant" ? 0 : 1);
    return;
  }
  change.open = change.open.value_or(0);
  if (change.before && compare_debian(issue.fixed_version, change.source_before) > 0) change.fixes.push_back(issue.fix);
}

int urgency_rank(const Fix& fix) {
  constexpr std::string_view kFirst[] = {"high", "medium", "low"};
  return static_cast<int>(std::ranges::find(kFirst, fix.urgency) - std::begin(kFirst));
}

void add_named_fixes(std::string_view line, Change& change) {
  for (size_t at = line.find("CVE-"); at != std::string_view::npos; at = line.find("CVE-", at + 4)) {
    std::string_view id = line.substr(at, line.find_first_not_of("0123456789-", at + 4) - at);
    while (id.ends_with('-')) id.remove_suffix(1);
    const bool whole = id.size() >= std::string_view("CVE-2026-1234").size() && id[8] == '-';
    if (whole && !std::ranges::contains(change.fixes, id, &Fix::id)) change.fixes.push_back({std::string(id)});
  }
}

// What others wrote, as one line that does nothing to a terminal.
std::string shown_line(std::string_view text) {
  std::string out = to_utf8(text.substr(0, kLineShown));
  std::ranges::replace_if(out, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }, ' ');
  return text.size() > kLineShown ? out + "…" : out;
}

std::string reasons_text(const Change& change) {
  std::string out;
  for (size_t i = 0; i < std::min(change.fixes.size(), kFixesShown); ++i) {
    const Fix& fix = change.fixes[i];
    const std::string urgency = urgency_rank(fix) < 3 ? std::format(" ({})", fix.urgency) : "";
    out += std::format("  fixes {}\n",
                       shown_line(fix.id + urgency + (fix.description.empty() ? "" : ": ") + fix.description));
  }
  if (change.fixes.size() > kFixesShown)
    out += std::format("  and {} more (-json names all)\n", change.fixes.size() - kFixesShown);
  for (size_t i = 0; i < std::min(change.notes.size(), kNotesShown); ++i)
    out += std::format("  * {}\n", shown_line(change.notes[i]));
  if (change.notes.size() > kNotesShown)
    out += std::format("  and {} more in its changelog\n", change.notes.size() - kNotesShown);
  if (out.empty() && change.before && change.after) {
    if (change.before->version == change.after->version) out = "  THE SAME VERSION WITH OTHER BYTES\n";
    else if (change.source_before == change.source_after) out = "  built again from the same source\n";
    else out = "  nothing at hand says why\n";
  }
  if (change.open.value_or(0) > 0) out += std::format("  still open: {}\n", *change.open);
  return out;
}

}  // namespace

bool Change::goes_back() const { return before && after && compare_debian(after->version, before->version) < 0; }

std::vector<Change> changes_between(const spec::Lock& before, const spec::Lock& after) {
  const auto key = [](const spec::LockedPackage& one) { return one.role == spec::Role::kKernel ? "" : one.name; };
  std::map<std::pair<std::string, spec::Role>, Change> all;
  for (const spec::LockedPackage& one : before.packages) all[{key(one), one.role}].before = one;
  for (const spec::LockedPackage& one : after.packages) all[{key(one), one.role}].after = one;
  // The headers change with the kernel, whose entry says why.
  std::erase_if(all, [](const auto& entry) { return entry.first.second == spec::Role::kHeaders; });
  std::vector<Change> out;
  const auto digest = [](const std::optional<spec::LockedPackage>& one) { return one ? one->digest : ""; };
  for (auto& [name, change] : all) {
    // The root and the tasks' root have some packages in common.
    const bool told = !out.empty() && digest(out.back().before) == digest(change.before) &&
                      digest(out.back().after) == digest(change.after);
    if (change.before != change.after && !told) out.push_back(std::move(change));
  }
  return out;
}

Source source_of(const spec::LockedPackage& package, std::string_view field) {
  field = trim(field);
  Source out{std::string(field.empty() ? package.name : field.substr(0, field.find(' '))),
             std::string(without_rebuild(package.version))};
  if (out.name.starts_with("linux-signed-")) return {"linux", out.version};
  if (const size_t open = field.find('('); open != std::string_view::npos && field.ends_with(')'))
    out.version = field.substr(open + 1, field.size() - open - 2);
  return out;
}

Result<> read_tracker(std::string_view text, std::string_view release, std::vector<Change>& changes) {
  json::Reader reader(text, {.max_bytes = text.size()});
  bool knows_release = false;
  const auto in_source = [&](const std::string& source, const std::string& id) -> Result<> {
    Issue issue{.fix = {id}};
    STEPPE_TRY_VOID(read_issue(reader, release, issue));
    if (issue.status.empty()) return {};
    knows_release = true;
    for (Change& change : changes) {
      if (change.after && change.source == source) judge_issue(issue, change);
    }
    return {};
  };
  STEPPE_TRY_VOID(each_member(reader, [&](const std::string& source) {
    if (knows_release && !std::ranges::contains(changes, source, &Change::source)) return skip_value(reader);
    return each_member(reader, [&](const std::string& id) { return in_source(source, id); });
  }));
  if (reader.next() != json::Kind::kEnd) return reader.error();
  if (!knows_release)
    return Error(Code::kInvalid,
                 std::format("it says nothing of the release \"{}\" (-release names another)", release));
  for (Change& change : changes) std::ranges::stable_sort(change.fixes, {}, urgency_rank);
  return {};
}

void read_changelog(std::string_view text, Change& change) {
  if (!change.before) return;
  bool in_item = false;
  for (const std::string_view line : split(text, '\n')) {
    // "glibc (2.41-12+deb13u1) trixie-security; urgency=high"
    const size_t open = line.find(" ("), close = line.find(") ");
    if (!line.starts_with(' ') && open < close && close != std::string_view::npos) {
      if (compare_debian(line.substr(open + 2, close - open - 2), change.source_before) <= 0) return;
      continue;
    }
    add_named_fixes(line, change);
    const std::string_view words = trim(line);
    if (line.starts_with("  * ")) change.notes.emplace_back(trim(words.substr(1)));
    in_item = line.starts_with("  * ") || (in_item && line.starts_with("    ") && words.find_first_of("-+*") != 0);
    if (in_item && !line.starts_with("  * ")) change.notes.back() += std::format(" {}", words);
  }
}

std::string changes_text(const std::vector<Change>& changes) {
  std::string out;
  for (const Change& change : changes) {
    if (!change.after) out += std::format("{} {}: no longer needed\n", change.name(), change.before->version);
    else if (!change.before) out += std::format("{} {}: new\n", change.name(), change.after->version);
    else out += std::format("{} {} -> {}\n", change.name(), change.before->version, change.after->version);
    const auto sibling = std::ranges::find_if(changes, [&](const Change& other) {
      return other.source == change.source && other.source_before == change.source_before &&
             other.source_after == change.source_after;
    });
    const bool told = &*sibling != &change && !(change.fixes.empty() && change.notes.empty());
    out += told ? std::format("  as {}\n", sibling->name()) : reasons_text(change);
  }
  return out;
}

}  // namespace steppe::update
