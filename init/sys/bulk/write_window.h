#pragma once

#include "init/base/bytes.h"
#include "init/base/clock.h"

namespace steppe::bulk {

// Decides how many bytes may be on their way to one disk before a writer waits for them. A sync of Raft's log queues
// behind those bytes, so the window is what the disk writes in about kQueueTime. Pure.
class WriteWindow {
 public:
  static constexpr Bytes kSmallest = Bytes::kib(256), kLargest = Bytes::mib(8);
  static constexpr Duration kQueueTime = std::chrono::milliseconds(50);
  static constexpr Duration kSlowLogSync = std::chrono::milliseconds(200), kLongestRest = std::chrono::seconds(1);

  // `blocked`: how long it took to hand the bytes to the disk. True: the writer must wait for its file.
  bool add(uint64_t bytes, Duration blocked);
  // Follows that wait. Returns how long the writer leaves the disk alone. It keeps at least a third of the disk's time,
  // since the log may be slow for another reason, or on another disk.
  Duration drained(Duration waited, Duration log_sync);

  uint64_t size() const { return size_; }

 private:
  uint64_t size_ = kSmallest.count, pending_ = 0;
  Duration blocked_ = {};
};

}  // namespace steppe::bulk
