#include "image/cli/update_reasons.h"

#include <algorithm>
#include <format>

#include "image/update/debian_version.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/json/writer.h"

namespace steppe::cli {
namespace {

constexpr Bytes kMaxSecurityData = Bytes::mib(512);
constexpr Bytes kMaxChangelog = Bytes::mib(64);

Result<std::string> host_release() {
  const std::string text = io::read_path("/etc/os-release", Bytes::kib(64)).value_or("");
  for (const std::string_view line : split(text, '\n')) {
    if (!line.starts_with("VERSION_CODENAME=")) continue;
    std::string name(line.substr(line.find('=') + 1));
    std::erase(name, '"');
    return name;
  }
  return Error(Code::kNotFound, "/etc/os-release names no release: say -release NAME");
}

// By apt's own means, so with its proxy and its authorities.
Result<std::string> read_security_data(const SecurityData& data, build::Workbench& bench) {
  if (data.place.starts_with('/')) return io::read_path(data.place, kMaxSecurityData);
  constexpr const char* kName = "security-data.json";
  STEPPE_TRY(const kernel::Beneath scratch, build::open_directory(data.scratch));
  STEPPE_TRY_VOID(scratch.remove_tree(kName));
  STEPPE_TRY_VOID(bench.run({.program = "env",
                             .arguments = {"/usr/lib/apt/apt-helper", "-o", "APT::Sandbox::User=root", "download-file",
                                           data.place, data.scratch + "/" + kName}}));
  Result<std::string> text = scratch.read(kName, kMaxSecurityData);
  STEPPE_TRY_VOID(scratch.remove_tree(kName));
  return text;
}

void find_source(update::Change& change, build::Store& store) {
  if (!change.after) return;
  const update::Source now = update::source_of(*change.after, store.field(*change.after, "Source").value_or(""));
  change.source = now.name;
  change.source_after = now.version;
  if (!change.before) return;
  // The old package may never have been fetched on this host.
  const Result<std::string> field = store.field(*change.before, "Source");
  change.source_before = update::source_of(*change.before, field.value_or("")).version;
  const bool own_epoch = !field.ok() && !now.version.contains(':') && change.source_before.contains(':');
  if (own_epoch) change.source_before.erase(0, change.source_before.find(':') + 1);
}

// Empty where the package has none, or a link to its sibling's.
std::string changelog_of(const spec::LockedPackage& package, build::Store& store, build::Workbench& bench) {
  const Result<fs::Tree> tree = store.open(package);
  if (!tree.ok()) return "";
  for (const char* name : {"changelog.Debian.gz", "changelog.gz"}) {
    const auto file = tree->resolve(std::format("usr/share/doc/{}/{}", package.name, name));
    if (file.ok())
      return bench.run({.program = "gzip", .arguments = {"-dc"}, .input = (*file)->bytes(), .limit = kMaxChangelog})
          .value_or("");
  }
  return "";
}

void write_change(json::Writer& writer, const update::Change& change) {
  writer.begin_object();
  writer.key("package"), writer.text(change.name());
  if (change.before) writer.key("from"), writer.text(change.before->version);
  if (change.after) writer.key("to"), writer.text(change.after->version);
  if (change.after) writer.key("source"), writer.text(change.source);
  writer.key("fixes"), writer.begin_array();
  for (const update::Fix& fix : change.fixes) {
    writer.begin_object();
    writer.key("id"), writer.text(fix.id);
    if (!fix.urgency.empty()) writer.key("urgency"), writer.text(fix.urgency);
    if (!fix.description.empty()) writer.key("description"), writer.text(fix.description);
    writer.end_object();
  }
  writer.end_array();
  writer.key("changelog"), writer.begin_array();
  for (const std::string& note : change.notes) writer.text(note);
  writer.end_array();
  if (change.open) writer.key("open"), writer.unsigned_integer(*change.open);
  writer.end_object();
}

}  // namespace

Result<> find_reasons(std::vector<update::Change>& changes, const SecurityData& data, build::Store& store,
                      build::Workbench& bench, const build::Report& report) {
  for (update::Change& change : changes) find_source(change, store);
  if (!data.place.empty()) {
    report.step("reading the security tracker's data");
    STEPPE_TRY(const std::string release, data.release.empty() ? host_release() : Result<std::string>(data.release));
    STEPPE_TRY(const std::string text, read_security_data(data, bench).wrap("-security-data"));
    STEPPE_TRY_VOID(update::read_tracker(text, release, changes).wrap("-security-data " + data.place));
  }
  for (update::Change& change : changes) {
    if (!change.before || !change.after || !change.fixes.empty()) continue;
    report.step("reading the changelog of " + change.name());
    update::read_changelog(changelog_of(*change.after, store, bench), change);
  }
  for (update::Change& change : changes) {
    const auto sibling = std::ranges::find_if(changes, [&](const update::Change& other) {
      return !other.notes.empty() && other.source == change.source && other.source_before == change.source_before;
    });
    if (!change.notes.empty() || sibling == changes.end()) continue;
    change.notes = sibling->notes;
    change.fixes = sibling->fixes;
  }
  return {};
}

std::string update_json(const std::vector<update::Change>& changes, const std::string& version,
                        std::string_view build) {
  std::string out;
  json::Writer writer(&out, json::Style::kPretty);
  writer.begin_object();
  writer.key("changes"), writer.begin_array();
  for (const update::Change& change : changes) write_change(writer, change);
  writer.end_array();
  if (!build.empty()) {
    writer.key("version"), writer.text(version);
    writer.key("build"), writer.raw(trim(build));
  }
  writer.end_object();
  return out + "\n";
}

}  // namespace steppe::cli
