#include "agent/client/services/check_schedule.h"

#include <algorithm>
#include <utility>

#include "agent/client/context/tick.h"
#include "init/base/bytes.h"

namespace steppe::client {
namespace {

// Until a check has first passed it is tried sooner than its interval, so that a deployment need not wait for that.
constexpr Duration kEagerInterval = std::chrono::milliseconds(500), kEagerFor = std::chrono::seconds(10);
constexpr Duration kShortestInterval = std::chrono::milliseconds(100);
constexpr size_t kChecksInBatch = 8;
constexpr Duration kBetweenBatches = std::chrono::milliseconds(100);

// Allocations that start together would otherwise run their batches together for good. The first batch keeps its time.
Duration shift_of_batch(std::string_view owner, size_t batch, Duration interval) {
  return batch == 0 ? Duration() : interval / 100 * (crc32c(as_bytes(owner)) % 90);
}

}  // namespace

CheckSchedule::CheckSchedule(Duration interval, std::string_view owner, size_t position, CheckMachine::Begin begin,
                             MonoTime now)
    : interval_(std::max(interval, kShortestInterval)),
      shift_(shift_of_batch(owner, position / kChecksInBatch, interval_)),
      next_run_(now + kBetweenBatches * static_cast<int64_t>(position / kChecksInBatch) % interval_),
      due_(next_run_),
      eager_until_(begin == CheckMachine::Begin::kFresh ? next_run_ + kEagerFor : now) {}

bool CheckSchedule::ran(CheckStatus result, MonoTime now) {
  const bool passed = result == CheckStatus::kPassing;
  if (passed) eager_until_ = now;

  // The nearest tick keeps a batch together, although its answers come one after another.
  const Duration tick = std::min(interval_ / 100, kBetweenBatches);
  const bool counts = passed || now >= due_;
  const Duration pause = passed ? interval_ - std::exchange(shift_, {}) : interval_;
  if (counts) due_ = next_tick(now + (pause - tick / 2), tick);

  next_run_ = now < eager_until_ ? std::min(due_, now + kEagerInterval) : due_;
  return counts;
}

}  // namespace steppe::client
