#include "init/sys/bulk/write_window.h"

#include <algorithm>
#include <utility>

namespace steppe::bulk {

bool WriteWindow::add(uint64_t bytes, Duration blocked) {
  constexpr uint64_t kCostOfRequest = 16 << 10;  // A small file costs a card more than its bytes.
  pending_ += std::max(bytes, kCostOfRequest);
  blocked_ += blocked;
  if (pending_ < size_) return false;

  pending_ = 0;
  return true;
}

Duration WriteWindow::drained(Duration waited, Duration log_sync) {
  const Duration busy = waited + std::exchange(blocked_, {});
  if (busy > kQueueTime) size_ = size_ * kQueueTime.count() / busy.count();
  else if (busy < kQueueTime / 2) size_ *= 2;
  size_ = std::clamp(size_, kSmallest.count, kLargest.count);

  return log_sync < kSlowLogSync ? Duration() : std::min({log_sync, 2 * busy, kLongestRest});
}

}  // namespace steppe::bulk
