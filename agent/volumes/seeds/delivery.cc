#include "agent/volumes/seeds/delivery.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <ranges>

#include "agent/volumes/seeds/access_list.h"
#include "init/base/text.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/host_path.h"
#include "init/sys/tree/file_content.h"
#include "init/upgrade/sha256.h"

namespace steppe::seeds {
namespace {

using kernel::Beneath;

constexpr const char *kSettled = ".steppe/settled", *kStaged = ".steppe/staged", *kInbox = ".steppe/inbox",
                     *kReplaced = ".steppe/replaced";
constexpr size_t kNamedConflicts = 5;

std::string short_digest(std::string_view text) { return hex(upgrade::sha256(as_bytes(text))).substr(0, 32); }

bool needs_bytes(const Change& change) {
  return change.action == Change::Action::kPlace && change.wanted.type == Entry::Type::kFile && change.wanted.size > 0;
}

struct PackRange {
  uint64_t from = 0, to = 0;

  PackRange part_of(const Change& change) const {
    if (!needs_bytes(change)) return {};
    return {std::max(from, change.wanted.offset), std::min(to, change.wanted.offset + change.wanted.size)};
  }
  bool empty() const { return from >= to; }
};

PackRange range_of_pack(const Seed& seed, size_t index) {
  PackRange range;
  for (size_t i = 0; i <= index; ++i) range = {range.to, range.to + seed.packs[i].size};
  return range;
}

// A service that mounts the whole volume could have put a pipe or a device there.
Result<kernel::Fd> open_staged(const Beneath& volume, const std::string& path) {
  Result<kernel::Fd> made = volume.open(path, O_RDWR | O_CREAT | O_EXCL, 0600);
  if (made.ok() || made.error().sys_errno() != EEXIST) return made;

  STEPPE_TRY(const kernel::Fd place, volume.open(path, O_PATH));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(place, path));
  if (info.type != kernel::FileType::kFile) return {Code::kDenied, path + " is no regular file"};
  return kernel::open_host(std::format("/proc/self/fd/{}", place.get()), O_RDWR);
}

Result<> set_access(const Beneath& volume, const std::string& path, const Entry& wanted) {
  STEPPE_TRY_VOID(kernel::change_owner(volume, path, wanted.access.uid, wanted.access.gid));
  return wanted.type == Entry::Type::kLink ? Result<>() : kernel::change_mode(volume, path, harmless_mode(wanted));
}

// A directory in which a service has files stays.
Result<> remove_one(const Beneath& volume, const std::string& path, Entry::Type type) {
  STEPPE_TRY(const kernel::Fd parent, volume.open_directory(parent_path(path)));
  const std::string name = path.substr(path.rfind('/') + 1);
  const int flags = type == Entry::Type::kDirectory ? AT_REMOVEDIR : 0;
  if (::unlinkat(parent.get(), name.c_str(), flags) == 0 || errno == ENOTEMPTY || errno == EBUSY) return {};
  return Error::from_errno(errno, "remove " + path);
}

std::string describe_conflicts(const std::set<std::string>& conflicts, const std::string& top) {
  std::vector<std::string> names;
  for (const std::string& path : conflicts | std::views::take(kNamedConflicts))
    names.push_back(path == top ? "it" : to_utf8(path.substr(top.empty() ? 0 : top.size() + 1, 200)));

  const size_t more = conflicts.size() - names.size();
  return std::format("conflict: both you and a service have changed {}{}", join(names, ", "),
                     more == 0 ? "" : std::format(" and {} more", more));
}

}  // namespace

Delivery::Delivery(Beneath volume, std::string top, std::string_view digest)
    : volume_(std::move(volume)), top_(std::move(top)), id_(short_digest(std::format("{} {}", digest, top_))) {}

Result<std::optional<std::string>> Delivery::outcome() const {
  const Result<std::string> reason = volume_.read(join_paths(kSettled, id_), Bytes::kib(8));
  if (reason.ok()) return std::optional(to_utf8(*reason));
  if (reason.error().code() == Code::kNotFound) return std::optional<std::string>();
  return reason.error();
}

Result<Beneath> Delivery::inbox() const {
  STEPPE_TRY_VOID(volume_.make_directories(kRecords, 0700));
  STEPPE_TRY_VOID(volume_.remove_tree(kInbox));
  STEPPE_TRY_VOID(volume_.make_directories(kInbox, 0755));
  return volume_.sub(kInbox);
}

Result<Seed> Delivery::read_baseline() const {
  const Result<std::string> text = volume_.read(kBaseline, kMaxSeedText);
  if (text.ok()) return Seed::parse(*text).wrap(kBaseline);
  if (text.error().code() == Code::kNotFound) return Seed();
  return text.error();
}

// What was staged for another set of files is of no use, so that set names the stage.
Result<> Delivery::plan(const Entries& baseline) {
  STEPPE_TRY(merge_, plan_merge(volume_, top_, seed_, baseline));
  if (!merge_.conflicts.empty() && seed_.on_conflict != OnConflict::kOverwrite) merge_.changes.clear();

  const uint64_t packed = seed_.packed_bytes();
  std::string key = id_;
  for (const auto& [path, change] : merge_.changes) {
    if (kernel::path_lies_in(path, kRecords) || (path.empty() && change.action != Change::Action::kSetAccess))
      return {Code::kInvalid, std::format("a seed can replace neither a whole volume nor its {}", kRecords)};
    if (!needs_bytes(change)) continue;

    if (change.wanted.offset + change.wanted.size > packed) return {Code::kInvalid, "no pack has the file " + path};
    key = short_digest(key.append(path));
  }
  stage_ = join_paths(kStaged, key);
  return {};
}

std::string Delivery::staged_name(const std::string& path) const { return join_paths(stage_, short_digest(path)); }

Result<std::vector<size_t>> Delivery::begin(Seed seed) {
  seed_ = std::move(seed);
  STEPPE_TRY(const Seed baseline, read_baseline());
  STEPPE_TRY_VOID(plan(baseline.entries));

  STEPPE_TRY_VOID(volume_.make_directories(kRecords, 0700));
  if (!volume_.stat(stage_).ok()) STEPPE_TRY_VOID(volume_.remove_tree(kStaged));
  STEPPE_TRY_VOID(volume_.make_directories(stage_, 0700));

  std::vector<size_t> wanted;
  for (size_t i = 0; i < seed_.packs.size(); ++i) {
    const PackRange range = range_of_pack(seed_, i);
    const auto is_in_it = [&](const auto& entry) { return !range.part_of(entry.second).empty(); };
    if (std::ranges::any_of(merge_.changes, is_in_it) && !volume_.stat(std::format("{}/taken/{}", stage_, i)).ok())
      wanted.push_back(i);
  }
  return wanted;
}

Result<> Delivery::take_pack(size_t index, const kernel::Fd& pack) const {
  const PackRange range = range_of_pack(seed_, index);
  for (const auto& [path, change] : merge_.changes) {
    const PackRange part = range.part_of(change);
    if (part.empty()) continue;

    STEPPE_TRY(const kernel::Fd file, open_staged(volume_, staged_name(path)));
    for (uint64_t at = part.from; at < part.to; at += kBlockBytes) {
      STEPPE_TRY(const std::string block, read_exactly(pack, at - range.from, std::min(kBlockBytes, part.to - at)));
      if (kernel::is_all_zeros(block)) continue;  // It stays a hole.

      if (::lseek(file.get(), static_cast<off_t>(at - change.wanted.offset), SEEK_SET) < 0)
        return Error::from_errno(errno, "write " + path);
      STEPPE_TRY_VOID(kernel::write_all(file, path, as_bytes(block)));
    }
  }

  STEPPE_TRY_VOID(volume_.make_directories(stage_ + "/taken", 0700));
  return volume_.write(std::format("{}/taken/{}", stage_, index), {}, 0600);
}

// Packs are not synced one by one, so after a power cut only the digest tells whether a file is whole.
Result<> Delivery::complete_staged(const std::string& path, const Entry& wanted) const {
  const std::string name = staged_name(path);
  if (wanted.type != Entry::Type::kFile) {
    STEPPE_TRY_VOID(volume_.remove_tree(name));
    STEPPE_TRY_VOID(wanted.type == Entry::Type::kLink ? volume_.symlink(wanted.content, name)
                                                      : volume_.make_directories(name, 0700));
    return set_access(volume_, name, wanted);
  }

  STEPPE_TRY(const kernel::Fd file, open_staged(volume_, name));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));
  if (info.size.count != wanted.size && ::ftruncate(file.get(), static_cast<off_t>(wanted.size)) != 0)
    return Error::from_errno(errno, "write " + path);

  STEPPE_TRY(const std::string digest, digest_of_file(file));
  if (digest != wanted.content) {
    STEPPE_TRY_VOID(volume_.remove_tree(kStaged));
    return {Code::kUnavailable, path + " has not arrived whole"};
  }

  const timespec modified{wanted.modified_ns / 1'000'000'000, wanted.modified_ns % 1'000'000'000};
  const timespec times[] = {modified, modified};
  if (::futimens(file.get(), times) != 0 || ::fchown(file.get(), wanted.access.uid, wanted.access.gid) != 0 ||
      ::fchmod(file.get(), harmless_mode(wanted)) != 0)
    return Error::from_errno(errno, "set the time, owner and mode of " + path);
  return {};
}

// Another service may still run, and may have written there since the plan.
Result<> Delivery::clear_way(const std::string& path, const Change& change) const {
  STEPPE_TRY(Entry now, look_at(volume_, path));
  if (now.type == Entry::Type::kAbsent) return {};
  if (now.type == Entry::Type::kFile) now.content = change.found.content;
  if (now != change.found) return {Code::kUnavailable, path + " has changed while the new files arrived"};

  if (merge_.conflicts.contains(path)) {
    std::string kept = std::format("{}/{}/{}", kReplaced, id_, path);
    STEPPE_TRY_VOID(volume_.make_directories(parent_path(kept), 0700));
    while (volume_.stat(kept).ok()) kept += '~';
    return volume_.move(path, volume_, kept);
  }

  const bool is_renamed_over = change.action == Change::Action::kPlace && now.type != Entry::Type::kDirectory &&
                               change.wanted.type != Entry::Type::kDirectory;
  return is_renamed_over ? Result<>() : remove_one(volume_, path, now.type);
}

Result<> Delivery::apply() const {
  for (const auto& [path, change] : merge_.changes) {
    if (change.action == Change::Action::kPlace) STEPPE_TRY_VOID(complete_staged(path, change.wanted));
  }
  STEPPE_TRY(const Beneath stage, volume_.sub(stage_));
  STEPPE_TRY_VOID(bulk::sync_tree(stage));

  STEPPE_TRY_VOID(volume_.make_directories(parent_path(top_), 0755));
  for (const auto& [path, change] : merge_.changes | std::views::reverse) {
    if (change.action == Change::Action::kDelete) STEPPE_TRY_VOID(clear_way(path, change));
  }
  for (const auto& [path, change] : merge_.changes) {
    if (change.action == Change::Action::kSetAccess) STEPPE_TRY_VOID(set_access(volume_, path, change.wanted));
    if (change.action != Change::Action::kPlace) continue;

    STEPPE_TRY_VOID(clear_way(path, change));
    STEPPE_TRY_VOID(volume_.move(staged_name(path), volume_, path));
  }
  return bulk::sync_names(volume_);
}

Result<std::string> Delivery::finish() {
  STEPPE_TRY(Seed baseline, read_baseline());
  const std::string filled = stage_;
  STEPPE_TRY_VOID(plan(baseline.entries));
  stage_ = filled;

  if (!merge_.conflicts.empty() && seed_.on_conflict == OnConflict::kStop) {
    std::string reason = describe_conflicts(merge_.conflicts, top_);
    STEPPE_TRY_VOID(settle(reason));
    return reason;
  }

  advance_baseline(top_, seed_, baseline.entries);
  const std::string text = baseline.text();
  if (baseline.entries.size() > kMaxEntries || text.size() > kMaxSeedText.count)
    return {Code::kInvalid, std::format("a volume can be sent {} files at most", kMaxEntries)};

  if (!merge_.changes.empty()) STEPPE_TRY_VOID(apply());
  STEPPE_TRY_VOID(volume_.write(kBaseline, as_bytes(text), 0600, Beneath::Sync::kYes));
  STEPPE_TRY_VOID(settle(""));
  return std::string();
}

Result<bool> Delivery::stop(const std::string& reason) const {
  STEPPE_TRY(const Seed baseline, read_baseline());
  if (!baseline.entries.contains(top_)) return false;
  STEPPE_TRY_VOID(settle(reason));
  return true;
}

Result<> Delivery::settle(const std::string& reason) const {
  STEPPE_TRY_VOID(volume_.make_directories(kSettled, 0700));
  STEPPE_TRY_VOID(volume_.remove_tree(kStaged));
  STEPPE_TRY_VOID(volume_.remove_tree(kInbox));
  return volume_.write(join_paths(kSettled, id_), as_bytes(reason), 0600, Beneath::Sync::kYes);
}

}  // namespace steppe::seeds
