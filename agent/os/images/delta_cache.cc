#include "agent/os/images/delta_cache.h"

#include <fcntl.h>

#include <algorithm>

#include "agent/os/images/store_files.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/delta/delta.h"

namespace steppe::images {

std::optional<DeltaCache::Entry> DeltaCache::find(const std::string& base, const std::string& target) {
  const std::lock_guard lock(mutex_);
  const auto is_it = [&](const Entry& entry) { return entry.target == target && entry.delta.base() == base; };
  const auto found = std::ranges::find_if(entries_, is_it);
  if (found == entries_.end()) return std::nullopt;

  entries_.splice(entries_.begin(), entries_, found);
  return *found;
}

endpoint::Outcome<DeltaCache::Entry> DeltaCache::make(const std::string& base, const std::string& target) {
  Entry entry{.target = target};
  entry.delta.set_base(base);
  delta::Paths paths{.delta = directory_ + "/" + entry.name()};
  STEPPE_TRY(paths.base, files_.find(base));
  STEPPE_TRY(paths.target, files_.find(target));

  STEPPE_TRY(const kernel::Fd file, kernel::open_host(paths.target, O_RDONLY));
  STEPPE_TRY(const kernel::FileInfo whole, kernel::stat_fd(file, paths.target));
  const Bytes most{whole.size.count - whole.size.count / 10};
  STEPPE_TRY(const kernel::Beneath directory, open_directory(directory_));
  STEPPE_TRY_VOID(check_room(directory_, most.count));

  const Result<> made = delta::make(paths, most);
  if (!made.ok() && made.error().code() == Code::kExhausted) return entry;
  if (!made.ok()) return made.error();

  STEPPE_TRY(*entry.delta.mutable_digest(), digest_of(directory, entry.name()));
  STEPPE_TRY(const uint64_t size, size_of(directory, entry.name()));
  entry.delta.set_size(size);
  return entry;
}

void DeltaCache::add(const Entry& entry) {
  const std::lock_guard lock(mutex_);
  entries_.push_front(entry);

  uint64_t bytes = 0;
  for (const Entry& one : entries_) bytes += one.delta.size();
  while (entries_.size() > kMostDeltas || bytes > kMostBytes) {
    bytes -= entries_.back().delta.size();
    entries_.pop_back();
  }
  remove_unlisted();
}

void DeltaCache::remove_unlisted() {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(directory_);
  if (!directory.ok()) return;

  for (const kernel::DirectoryEntry& file : directory->list("").value_or(std::vector<kernel::DirectoryEntry>())) {
    if (!std::ranges::contains(entries_, file.name, &Entry::name)) (void)directory->remove_tree(file.name);
  }
}

void DeltaCache::keep_only(const std::set<std::string>& digests) {
  const std::lock_guard making(making_);
  const std::lock_guard lock(mutex_);
  entries_.remove_if(
      [&](const Entry& one) { return !digests.contains(one.target) || !digests.contains(one.delta.base()); });
  remove_unlisted();
}

endpoint::Outcome<schema::ImageReadReply> DeltaCache::read(const std::string& base,
                                                           const schema::ImageReadRequest& request) {
  schema::ImageReadReply reply;
  std::unique_lock making(making_, std::try_to_lock);
  std::optional<Entry> entry = find(base, request.digest());
  if (!entry && making) {
    STEPPE_TRY(entry, make(base, request.digest()));
    add(*entry);
  }
  if (making) making.unlock();

  reply.set_preparing(!entry);
  if (!entry || entry->delta.size() == 0) return reply;

  *reply.mutable_delta() = entry->delta;
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(directory_ + "/" + entry->name(), O_RDONLY));
  STEPPE_TRY(*reply.mutable_data(), read_piece(file, request.offset(), request.most()));
  return reply;
}

}  // namespace steppe::images
