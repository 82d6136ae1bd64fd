#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "agent/fetch/cache/kept_artifact.h"

namespace steppe::client {

struct CacheEviction;

// The artifacts that a node has fetched, in ".artifacts" of its directory of allocations. They may take all of the
// disk's free room. Within each of these steps, eviction begins with the entry that was used longest ago:
//
//   1  the packed files of unused archives, whose trees stay
//   2  unused entries
//   3  the packed files of the other archives
//   4  the entries that an instance needs for its next version or for going back; only on a disk that is nearly full
//
// What a view shows stays. All calls block. Thread-safe.
class ArtifactCache {
 public:
  explicit ArtifactCache(std::string alloc_dir) : alloc_dir_(std::move(alloc_dir)) {}

  // The entry is not evicted while the result lives.
  Result<KeptArtifact> open(const std::string& key);

  // Maps each instance that the node runs to its last version that has worked, if that is known.
  using Instances = std::map<std::string, std::optional<uint64_t>, std::less<>>;
  // An entry is unused unless that version or the newest one uses it. Removes those that have been so for a month, and
  // evicts while more than `threshold` percent of the disk are in use.
  Result<> collect(const Instances& instances, double threshold, WallTime now);

  // What steps 1 to 3 could still free after the last collect(). It does not block.
  Bytes evictable() const { return {evictable_.load()}; }

  struct Room {
    bool is_enough = false, has_grown = false;
    uint64_t disk_size = 0;
  };
  // Evicts up to step 3 until `bytes` and the disk's reserve are free. It evicts nothing if `bytes` would not fit even
  // then. Without `bytes` it evicts all that it may.
  Result<Room> make_room(const Instances& instances, std::optional<uint64_t> bytes);

  // With less than this free, a node takes no new work.
  Bytes reserve() const;

 private:
  void forget_closed();
  Result<bool> evict(const kernel::Beneath& directory, const CacheEviction& eviction);

  const std::string alloc_dir_;
  std::atomic<uint64_t> evictable_ = 0;

  std::mutex evicting_;

  std::mutex names_;
  // Guarded by names_. Has the keys that are open, or were so since the eviction under way has listed the entries.
  std::map<std::string, std::weak_ptr<const void>> opened_;
};

}  // namespace steppe::client
