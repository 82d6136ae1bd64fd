#include "agent/fetch/cache/artifact_cache.h"

#include <algorithm>
#include <format>

#include "agent/fetch/cache/artifact_view.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {

struct CacheEviction {
  enum class Step : uint8_t { kLeftover, kUnusedPackedFile, kUnusedEntry, kNeededPackedFile, kNeededEntry };

  Step step;
  std::string key;
  std::vector<std::string> names;
  uint64_t size = 0;  // beyond that of the earlier steps
  WallTime used_at = {};
};

namespace {

using kernel::Beneath;
using Step = CacheEviction::Step;

constexpr const char* kCacheDirectory = ".artifacts";
constexpr const char* kTrash = "trash";
constexpr Duration kUnusedLifetime = std::chrono::days(30);

// A fault counts as an entry of its own.
struct CacheEntry {
  std::string key;
  std::vector<std::string> names = {};  // of all that it has, but for its scratch directory
  std::vector<std::pair<std::string, uint64_t>> users = {};  // instances and versions
  std::optional<uint64_t> file_size = {}, trees_size = {};
  bool is_file_shown = false, is_tree_shown = false, has_scratch = false;
  int64_t used_ns = 0;
};

void add_name(const Beneath& directory, const std::string& name, CacheEntry& entry) {
  if (name.ends_with(kScratchSuffix)) {
    entry.has_scratch = true;
    return;
  }

  const kernel::FileInfo info = or_default(directory.stat(name));
  const std::vector<std::string_view> parts = split(name, '.');
  entry.names.push_back(name);
  entry.used_ns = std::max(entry.used_ns, info.modified_ns);

  if (parts.size() == 1) entry.file_size = info.size.count;
  if (parts.size() == 3) entry.users.emplace_back(parts[1], parse_uint(parts[2]).value_or(0));
  if (name.ends_with(kWholeSuffix)) entry.is_file_shown = info.links > 1;
  if (!name.contains(kTreeInfix)) return;

  const std::string record = directory.read(name + kTreeRecord, Bytes::kib(256)).value_or("");
  const std::vector<std::string_view> lines = split(record, '\n');
  if (lines.size() > 1) entry.trees_size = entry.trees_size.value_or(0) + parse_uint(lines[1]).value_or(0);
  if (or_default(directory.stat(name + kTreeRecord)).links > 1) entry.is_tree_shown = true;
}

Result<std::vector<CacheEntry>> list_entries(const Beneath& directory) {
  STEPPE_TRY_VOID(directory.remove_tree(kTrash));
  STEPPE_TRY(const auto names, directory.list("", kMaxCacheNames));

  std::vector<CacheEntry> entries;
  for (const kernel::DirectoryEntry& one : names) {
    const std::string key = one.name.substr(0, one.name.find('.'));
    if (key.empty()) continue;  // a note that is being written
    if (entries.empty() || entries.back().key != key) entries.push_back({key});
    add_name(directory, one.name, entries.back());
  }
  return entries;
}

// An update in place changes an allocation's version and fetches nothing. So the version that has worked runs the files
// of the last one up to it that has fetched any.
Result<> drop_past_users(const Beneath& directory, const ArtifactCache::Instances& instances,
                         std::vector<CacheEntry>& entries) {
  std::map<std::string, uint64_t> way_back, newest;
  for (const CacheEntry& entry : entries) {
    for (const auto& [instance, version] : entry.users) {
      const auto found = instances.find(instance);
      newest[instance] = std::max(newest[instance], version);
      if (found != instances.end() && found->second && version <= found->second)
        way_back[instance] = std::max(way_back[instance], version);
    }
  }

  const auto is_needed = [&](const std::string& instance, uint64_t version) {
    const auto found = instances.find(instance);
    if (found == instances.end()) return false;
    return !found->second || version == way_back[instance] || version == newest[instance];
  };
  for (CacheEntry& entry : entries) {
    for (const auto& [instance, version] : std::exchange(entry.users, {})) {
      if (is_needed(instance, version)) {
        entry.users.emplace_back(instance, version);
        continue;
      }
      STEPPE_TRY_VOID(directory.remove_tree(std::format("{}.{}.{}", entry.key, instance, version)));
    }
  }
  return {};
}

std::vector<CacheEviction> in_order_of_eviction(const std::vector<CacheEntry>& entries) {
  std::vector<CacheEviction> all;
  for (const CacheEntry& entry : entries) {
    const auto add = [&](Step step, std::vector<std::string> names, uint64_t size) {
      all.push_back({step, entry.key, std::move(names), size, WallTime{entry.used_ns}});
    };
    if (entry.has_scratch) add(Step::kLeftover, {entry.key + kScratchSuffix}, 0);
    if (entry.is_file_shown || entry.names.empty()) continue;

    const bool is_needed = !entry.users.empty();
    if (entry.file_size && entry.trees_size) {
      add(is_needed ? Step::kNeededPackedFile : Step::kUnusedPackedFile, {entry.key + kWholeSuffix, entry.key},
          *entry.file_size);
    }
    if (entry.is_tree_shown) continue;

    const uint64_t size = entry.trees_size.value_or(entry.file_size.value_or(0));
    add(is_needed ? Step::kNeededEntry : Step::kUnusedEntry, entry.names, size);
  }
  std::ranges::stable_sort(all, {}, [](const CacheEviction& one) { return std::pair(one.step, one.used_at.unix_ns); });
  return all;
}

Result<kernel::FileSystemUsage> disk_of(const Beneath& directory) {
  STEPPE_TRY(const kernel::Fd itself, directory.open_directory("."));
  return kernel::file_system_usage(itself);
}

uint64_t reserve_of(const kernel::FileSystemUsage& disk) { return std::min(disk.total / 20, Bytes::gib(1).count); }

}  // namespace

Bytes ArtifactCache::reserve() const {
  const Result<Beneath> allocs = Beneath::at(alloc_dir_);
  return {allocs.ok() ? reserve_of(or_default(disk_of(*allocs))) : 0};
}

Result<KeptArtifact> ArtifactCache::open(const std::string& key) {
  STEPPE_TRY(const Beneath allocs, Beneath::at(alloc_dir_));
  STEPPE_TRY_VOID(allocs.make_directories(kCacheDirectory, 0700));
  STEPPE_TRY(Beneath directory, allocs.sub(kCacheDirectory));

  const std::lock_guard lock(names_);
  std::shared_ptr<const void> hold = opened_[key].lock();
  if (hold == nullptr) hold = std::make_shared<char>();
  opened_[key] = hold;
  return KeptArtifact(std::move(directory), key, std::move(hold));
}

void ArtifactCache::forget_closed() {
  const std::lock_guard lock(names_);
  std::erase_if(opened_, [](const auto& entry) { return entry.second.expired(); });
}

// The names go first, so that nobody waits for the removal of a large tree, or finds half of one.
Result<bool> ArtifactCache::evict(const Beneath& directory, const CacheEviction& eviction) {
  {
    const std::lock_guard lock(names_);
    if (opened_.contains(eviction.key)) return false;

    // A full disk may have no room for a new directory.
    const bool has_trash = directory.make_directories(kTrash, 0700).ok();
    for (const std::string& name : eviction.names) {
      if (has_trash && directory.move(name, directory, std::format("{}/{}", kTrash, name)).ok()) continue;
      if (name.contains(kTreeInfix)) STEPPE_TRY_VOID(directory.remove_tree(name + kTreeRecord));
      STEPPE_TRY_VOID(directory.remove_tree(name));
    }
  }
  STEPPE_TRY_VOID(directory.remove_tree(kTrash));
  return true;
}

Result<> ArtifactCache::collect(const Instances& instances, double threshold, WallTime now) {
  STEPPE_TRY(const Beneath allocs, Beneath::at(alloc_dir_));
  const std::lock_guard lock(evicting_);
  STEPPE_TRY_VOID(ArtifactView::remove_orphans(allocs));
  // UPGRADE-FROM(0.3.0): it has kept copies of what was fetched ahead there.
  STEPPE_TRY_VOID(allocs.remove_tree(".staged"));

  const Result<Beneath> directory = allocs.sub(kCacheDirectory);
  if (!directory.ok()) return {};
  forget_closed();
  STEPPE_TRY(std::vector<CacheEntry> entries, list_entries(*directory));
  STEPPE_TRY_VOID(drop_past_users(*directory, instances, entries));

  uint64_t evictable = 0;
  for (const CacheEviction& one : in_order_of_eviction(entries)) {
    STEPPE_TRY(const kernel::FileSystemUsage disk, disk_of(*directory));
    const Duration unused_for = now - one.used_at;
    const bool is_short = std::max(disk.used_percent, disk.inodes_used_percent) > threshold;

    bool goes = one.step == Step::kLeftover || disk.available < reserve_of(disk);
    if (one.step < Step::kNeededEntry && is_short) goes = true;
    if (one.step == Step::kUnusedEntry && unused_for > kUnusedLifetime) goes = true;
    if (one.names.front().ends_with(kFaultSuffix)) goes = unused_for > KeptArtifact::kFaultLifetime;
    if (goes) STEPPE_TRY_VOID(evict(*directory, one));
    else if (one.step < Step::kNeededEntry) evictable += one.size;
  }
  evictable_ = evictable;
  return {};
}

Result<ArtifactCache::Room> ArtifactCache::make_room(const Instances& instances, std::optional<uint64_t> bytes) {
  STEPPE_TRY(const Beneath directory, Beneath::at(alloc_dir_ + "/" + kCacheDirectory));
  const std::lock_guard lock(evicting_);
  forget_closed();
  STEPPE_TRY(std::vector<CacheEntry> entries, list_entries(directory));
  STEPPE_TRY_VOID(drop_past_users(directory, instances, entries));

  std::vector<CacheEviction> evictions = in_order_of_eviction(entries);
  std::erase_if(evictions, [](const CacheEviction& one) {
    return one.step == Step::kNeededEntry || one.names.front().ends_with(kFaultSuffix);
  });

  STEPPE_TRY(kernel::FileSystemUsage disk, disk_of(directory));
  uint64_t possible = disk.available;
  for (const CacheEviction& one : evictions) possible += one.size;
  if (bytes > possible) return Room{.disk_size = disk.total};

  const auto is_enough = [&] { return bytes && disk.available >= *bytes + reserve_of(disk); };
  bool has_grown = false;
  for (const CacheEviction& one : evictions) {
    if (is_enough()) break;
    STEPPE_TRY(const bool is_gone, evict(directory, one));
    STEPPE_TRY(disk, disk_of(directory));
    has_grown = has_grown || is_gone;
  }
  return Room{.is_enough = is_enough(), .has_grown = has_grown, .disk_size = disk.total};
}

}  // namespace steppe::client
