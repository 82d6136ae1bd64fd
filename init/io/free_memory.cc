#include "init/io/free_memory.h"

#include <malloc.h>

#include <algorithm>
#include <ctime>

namespace steppe::io {
namespace {

constexpr Duration kBetweenLooksAtLoad = std::chrono::seconds(10);
// Processor time: the most of a quiet interval, and enough between two trims.
constexpr Duration kQuietLoad = std::chrono::milliseconds(500), kWorkBeforeTrim = std::chrono::milliseconds(500);
// A small heap is trimmed after less work: this many times what its last trim took.
constexpr int kWorkPerTrim = 100;
constexpr Duration kLeastWorkBeforeTrim = std::chrono::milliseconds(50);
constexpr int kKeptAtTop = 256 << 10, kSmallestMapped = 1 << 20;

Duration processor_time() {
  timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + Duration(used.tv_nsec);
}

}  // namespace

Task<void> return_free_memory(Loop& loop, std::stop_token stop) {
  // malloc_trim() skips the tops of other threads' heaps, and left alone the threshold for those grows to 64 MiB.
  ::mallopt(M_TRIM_THRESHOLD, kKeptAtTop);
  ::mallopt(M_MMAP_THRESHOLD, kSmallestMapped);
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
    if (now - before > std::max(kQuietLoad, busiest / 4) || now < next_trim) continue;
    busiest = {};

    co_await run_blocking(loop, [] { return ::malloc_trim(0); });
    const Duration after = processor_time();
    next_trim = after + std::clamp(kWorkPerTrim * (after - now), kLeastWorkBeforeTrim, kWorkBeforeTrim);
  }
}

}  // namespace steppe::io
