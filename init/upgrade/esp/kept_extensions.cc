#include "init/upgrade/esp/kept_extensions.h"

#include <fcntl.h>

#include <algorithm>
#include <format>
#include <span>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::esp {

namespace {

constexpr std::string_view kEnd = ".ext", kPart = ".part";
constexpr size_t kDigestDigits = 64, kFewestDigits = 8;

struct Need {
  upgrade::Extension named;
  std::vector<std::string> by;
  std::string state;  // of the running image's
};

// What the running image and those in the slots name. One whose trial failed needs nothing.
Result<std::vector<Need>> find_needs(const Places& places, const upgrade::Facts& facts) {
  std::vector<Need> out;
  const auto add = [&out](const upgrade::Manifest& manifest, const std::string& by) {
    for (const upgrade::Extension& named : manifest.extensions) {
      auto found = std::ranges::find_if(out, [&](const Need& one) { return one.named.digest == named.digest; });
      if (found == out.end()) found = out.insert(out.end(), {.named = named, .by = {}, .state = {}});
      found->by.push_back(by);
    }
  };
  const Result<RunningImage> running = read_running(places.manifest);
  if (!running.ok() && running.error().code() != Code::kNotFound) return running.error();
  if (running.ok()) add(running->manifest, "running");
  const std::vector<extension::State> told = extension::read_states(places.extension_states);
  for (Need& need : out) {
    const auto state = std::ranges::find(told, need.named.name, &extension::State::name);
    if (state != told.end()) need.state = extension::condition_name(state->condition);
  }
  for (const upgrade::SlotFile& file : facts.files) {
    const auto name = upgrade::parse_slot_name(file.name);
    if (file.manifest && name && !name->bad()) add(*file.manifest, file.name);
  }
  return out;
}

Result<extension::Header> read_header(const kernel::Fd& file) {
  std::string head(extension::kHeaderSize, '\0');
  STEPPE_TRY(const size_t got, kernel::read_at(file, 0, std::as_writable_bytes(std::span(head))));
  if (got != head.size()) return {Code::kInvalid, "not an extension's file"};
  return extension::decode_header(as_bytes(head));
}

// The file's own row, with what the images here say of it.
KeptExtension describe(const kernel::Beneath& directory, const std::string& name, std::vector<Need>& needs, std::vector<bool>& met) {
  KeptExtension out{.file = directory.name() + "/" + name, .state = "damaged"};
  const std::string stem = name.substr(0, name.size() - kEnd.size());
  out.name = stem;
  if (stem.size() == kDigestDigits && unhex(stem).ok()) out.digest = lower(stem);
  const Result<kernel::Fd> file = directory.open_file(name);
  const Result<kernel::FileInfo> info = file.ok() ? kernel::stat_fd(*file, name) : Result<kernel::FileInfo>(file.error());
  if (info.ok()) out.size = info->size.count;
  const Result<extension::Header> header = info.ok() ? read_header(*file) : Result<extension::Header>(info.error());
  if (header.ok()) {
    const extension::Record& record = header->record;
    out.name = record.name, out.version = record.version, out.kernel = record.kernel;
    if (out.size == extension::file_size(record)) out.state = "here";
  }
  for (size_t i = 0; i < needs.size(); ++i) {
    const upgrade::Extension& named = needs[i].named;
    const bool same = out.digest.empty() ? header.ok() && named.record == header->digest && named.size == out.size : out.digest == hex(named.digest);
    if (!same) continue;
    out.digest = hex(named.digest);
    out.needed_by = needs[i].by;
    if (!needs[i].state.empty() && needs[i].state != "missing") out.state = needs[i].state;
    met[i] = true;
  }
  return out;
}

class ExtensionJudge final : public upgrade::ImageJudge {
 public:
  ExtensionJudge(std::string directory, verify::AnyExtension wanted) : directory_(std::move(directory)), wanted_(std::move(wanted)) {}

  Result<upgrade::Judged> judge(upgrade::SlotDirectory&, const std::string& name, uint64_t size) override {
    extension::Found found{.path = directory_ + "/" + name, .file = {}, .size = size};
    STEPPE_TRY(found.file, kernel::open_host(found.path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
    STEPPE_TRY(verify::ExtensionFit fit, check_confined(found, wanted_));
    record = std::move(fit.record);
    return upgrade::Judged{};
  }

  extension::Record record;

 private:
  std::string directory_;
  verify::AnyExtension wanted_;
};

Result<fat::MountedDirectory> open_kept(const Places& places) {
  const std::string& path = places.extensions.front();
  const size_t slash = path.rfind('/');
  STEPPE_TRY(const kernel::Beneath parent, kernel::Beneath::at(path.substr(0, slash)).wrap("this machine has nowhere to keep extensions"));
  STEPPE_TRY_VOID(parent.make_directories(path.substr(slash + 1), 0755));
  return fat::MountedDirectory::open(path, {});
}

Result<> check_room(fat::MountedDirectory& directory, uint64_t size) {
  STEPPE_TRY(const upgrade::Space space, directory.space());
  if (space.free_bytes >= size + kSpareBytes) return {};
  return {Code::kExhausted, std::format("no room for the extension: {} MiB and {} to spare are needed on the state partition, {} are free (remove one that no image needs)", size >> 20, kSpareBytes >> 20, space.free_bytes >> 20)};
}

// Gives it its name once it is good. What a power cut left half-written, or a disk has damaged since, goes.
Result<> write_new(fat::MountedDirectory& directory, ExtensionJudge& judge, const std::string& name, const upgrade::Digest& digest, ImageFile& source) {
  STEPPE_TRY(const std::vector<upgrade::DirectoryEntry> entries, directory.list());
  for (const upgrade::DirectoryEntry& entry : entries) {
    if (entry.name.ends_with(kPart)) STEPPE_TRY_VOID(directory.remove(entry.name));
    if (entry.name != name) continue;
    const Result<upgrade::Digest> there = upgrade::digest_of(directory, name, entry.size);
    if (there.ok() && *there == digest) {
      STEPPE_TRY([[maybe_unused]] const upgrade::Judged same, judge.judge(directory, name, entry.size));
      return {};
    }
    STEPPE_TRY_VOID(directory.remove(name));
  }
  STEPPE_TRY_VOID(check_room(directory, source.size()));
  const std::string part = name + std::string(kPart);
  const upgrade::Step step{.kind = upgrade::StepKind::kWrite, .name = part, .to = {}, .digest = digest, .size = source.size(), .record = {}};
  STEPPE_TRY_VOID(upgrade::write_verified(directory, judge, step, &source));
  STEPPE_TRY_VOID(directory.rename(part, name));
  return directory.sync_directory();
}

}  // namespace

Result<std::vector<KeptExtension>> list_extensions(const Places& places, const upgrade::Facts& facts) {
  STEPPE_TRY(std::vector<Need> needs, find_needs(places, facts));
  std::vector<bool> met(needs.size());
  std::vector<KeptExtension> out;
  for (const std::string& path : places.extensions) {
    const Result<kernel::Beneath> directory = kernel::Beneath::at(path);
    if (!directory.ok() && directory.error().code() == Code::kNotFound) continue;
    if (!directory.ok()) return directory.error();
    STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, directory->list("", upgrade::kMaxNames));
    for (const kernel::DirectoryEntry& entry : entries) {
      if (entry.type == kernel::FileType::kFile && entry.name.ends_with(kEnd)) out.push_back(describe(*directory, entry.name, needs, met));
    }
  }
  const extension::Chosen chosen = places.chosen_extensions();
  for (size_t i = 0; i < needs.size(); ++i) {
    const upgrade::Extension& named = needs[i].named;
    const char* state = extension::is_chosen(chosen, named.name) ? "missing" : "unused";
    if (!met[i]) out.push_back({.name = named.name, .digest = hex(named.digest), .size = named.size, .state = state, .needed_by = needs[i].by});
  }
  std::ranges::stable_sort(out, {}, &KeptExtension::name);
  return out;
}

Result<bool> is_extension(const std::string& path) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
  std::string head(64, '\0');
  STEPPE_TRY(const size_t got, kernel::read_at(file, 0, std::as_writable_bytes(std::span(head))));
  return extension::looks_like_extension(as_bytes(head).first(got));
}

Result<upgrade::Plan> keep_extension(const Places& places, const std::string& path) {
  STEPPE_TRY(ImageFile source, ImageFile::open(path, extension::kMaxFile));
  STEPPE_TRY(const upgrade::Digest digest, source.digest());
  STEPPE_TRY(const ImageRules rules, read_rules(places.keys.back()));
  if (std::ranges::contains(rules.refused, digest)) return {Code::kDenied, "the extension " + hex(digest) + " is refused by this machine's configuration (keys.refused)"};
  STEPPE_TRY(fat::MountedDirectory directory, open_kept(places));
  std::vector<std::string> problems, keys = places.keys;
  keys.push_back(places.extension_keys);
  ExtensionJudge judge(places.extensions.front(), {.arch = kArch, .keys = read_keys(keys, problems)});
  STEPPE_TRY_VOID(write_new(directory, judge, hex(digest) + std::string(kEnd), digest, source).wrap("the extension"));
  const Result<RunningImage> running = read_running(places.manifest);
  const bool runs = running.ok() && std::ranges::contains(running->manifest.extensions, digest, &upgrade::Extension::digest);
  return upgrade::Plan{.steps = {}, .reboot = runs ? upgrade::Reboot::kFirmware : upgrade::Reboot::kNone,
                       .summary = std::format("extension {} {} is on this machine{}", judge.record.name, judge.record.version, runs ? "; the running image needs it" : "")};
}

Result<upgrade::Plan> remove_extension(const Places& places, const upgrade::Facts& facts, std::string_view which) {
  STEPPE_TRY(std::vector<KeptExtension> all, list_extensions(places, facts));
  std::string names;
  std::erase_if(all, [&](const KeptExtension& one) {
    const bool ours = one.file.starts_with(places.extensions.front() + "/");
    if (ours) names += std::format("{}{} ({})", names.empty() ? "" : ", ", one.name, one.digest.substr(0, 16));
    return !ours || (one.name != which && (which.size() < kFewestDigits || !one.digest.starts_with(which)));
  });
  if (all.empty()) return {Code::kNotFound, std::format("no extension {} was added to this machine; there {}", which, names.empty() ? "is none" : "are: " + names)};
  if (all.size() > 1) return {Code::kInvalid, std::format("{} extensions are called {}: name one by its digest; there are: {}", all.size(), which, names)};
  const KeptExtension& one = all.front();
  if (!one.needed_by.empty()) return {Code::kUnavailable, std::format("extension {} is needed by images on this machine: {}", one.name, join(one.needed_by, ", "))};
  STEPPE_TRY(fat::MountedDirectory directory, open_kept(places));
  STEPPE_TRY_VOID(directory.remove(one.file.substr(one.file.rfind('/') + 1)));
  STEPPE_TRY_VOID(directory.sync_directory());
  return upgrade::Plan{.steps = {}, .reboot = upgrade::Reboot::kNone, .summary = std::format("extension {} {} is removed", one.name, one.version)};
}

}  // namespace steppe::esp
