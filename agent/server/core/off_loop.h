#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>

#include "agent/server/core/core.h"
#include "init/io/wait.h"

// The loop also carries consensus, so work whose cost grows with a user's input goes to the pool once that input is large.
// The choice depends on sizes alone, so a simulation replays.
namespace steppe::server {

// Encoded bytes whose handling takes a few milliseconds.
inline constexpr size_t kMostOnLoop = 64 << 10;

// Runs `work` at once if `bytes` are few, else on the pool, one at a time. `work` may read snapshots and core.settings,
// and nothing else of `core`.
template <class Work>
io::Task<std::invoke_result_t<Work&>> run_by_size(Core& core, size_t bytes, Work work) {
  if (bytes <= kMostOnLoop) co_return work();
  const Result<io::Permits::Held> turn = co_await core.long_lists.take();
  co_return co_await io::run_blocking(core.loop, std::move(work));
}

// Freeing a large message takes about as long as building it.
template <class Value>
io::Task<void> free_by_size(Core& core, size_t bytes, Value value) {
  auto work = [&value] {
    const Value gone = std::move(value);
    return true;
  };
  (void)co_await run_by_size(core, bytes, std::move(work));
}

}  // namespace steppe::server
