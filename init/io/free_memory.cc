#include "init/io/free_memory.h"

#include <malloc.h>

#include <algorithm>
#include <ctime>
#include <mutex>
#include <utility>

namespace steppe::io {
namespace {

constexpr Duration kBetweenLooksAtLoad = std::chrono::seconds(10);
// Processor time: the most of a quiet interval, and enough between two trims.
constexpr Duration kQuietLoad = std::chrono::milliseconds(500), kWorkBeforeTrim = std::chrono::milliseconds(500);
// A small heap is trimmed after less work: this many times what its last trim took.
constexpr int kWorkPerTrim = 100;
constexpr Duration kLeastWorkBeforeTrim = std::chrono::milliseconds(50);
constexpr int kKeptAtTop = 256 << 10, kSmallestMapped = 1 << 20;
constexpr int kKeptDuringTransfers = 16 << 20;

// The limits belong to the process, as its heap does.
void set_heap_limits(int kept_at_top, int smallest_mapped) {
  static std::mutex mutex;
  static int present = 0;
  const std::lock_guard lock(mutex);
  if (std::exchange(present, kept_at_top) == kept_at_top) return;

  ::mallopt(M_TRIM_THRESHOLD, kept_at_top);
  ::mallopt(M_MMAP_THRESHOLD, smallest_mapped);
}

Duration processor_time() {
  timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + Duration(used.tv_nsec);
}

}  // namespace

void keep_freed_buffers() { set_heap_limits(kKeptDuringTransfers, kKeptDuringTransfers); }

Task<void> return_free_memory(Loop& loop, std::stop_token stop) {
  // malloc_trim() skips the tops of other threads' heaps, and left alone the threshold for those grows to 64 MiB.
  set_heap_limits(kKeptAtTop, kSmallestMapped);
  // Fast bins put off merging freed blocks until those have left the cache: a tenth of a busy server's time.
  ::mallopt(M_MXFAST, 0);

  // A server of thousands of nodes is never quiet: a quarter of the load of its busiest interval counts as quiet, too.
  Duration busiest{};
  for (Duration next_trim = kLeastWorkBeforeTrim;;) {
    const Duration before = processor_time();
    const Result<> slept = co_await sleep_for(loop, kBetweenLooksAtLoad, stop);
    if (!slept.ok()) co_return;

    const Duration now = processor_time();
    busiest = std::max(busiest, now - before);
    if (now - before > std::max(kQuietLoad, busiest / 4)) continue;
    set_heap_limits(kKeptAtTop, kSmallestMapped);
    if (now < next_trim) continue;
    busiest = {};

    co_await run_blocking(loop, [] { return ::malloc_trim(0); });
    const Duration after = processor_time();
    next_trim = after + std::clamp(kWorkPerTrim * (after - now), kLeastWorkBeforeTrim, kWorkBeforeTrim);
  }
}

}  // namespace steppe::io
