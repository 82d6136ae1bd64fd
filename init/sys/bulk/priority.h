#pragma once

#include <functional>
#include <optional>
#include <type_traits>

#include "init/io/wait.h"

// Gives hashing, compression and copying less of the processor and the disk than the agent's other threads have.
namespace steppe::bulk {

// (blocks) The work gets a thread of its own, because only root could raise the caller's priority again.
void call_at_low_priority(const std::function<void()>& work);

// Wraps a HangGuard's work.
template <class F>
auto at_low_priority(F work) {
  return [work = std::move(work)]() mutable {
    std::optional<std::invoke_result_t<F&>> result;
    call_at_low_priority([&] { result.emplace(work()); });
    return *std::move(result);
  };
}

io::Task<void> run_beside_pool(io::Loop& loop, std::function<void()> work);

// Works as io::run_blocking(), but takes no thread of the loop's small pool, on which Raft's syncs run.
template <class F>
auto run(io::Loop& loop, F work) -> io::Task<std::invoke_result_t<F&>> {
  std::optional<std::invoke_result_t<F&>> result;
  std::function<void()> call = [&] { result.emplace(work()); };
  co_await run_beside_pool(loop, std::move(call));
  co_return *std::move(result);
}

// `pid` is a child that leads its process group, and is not reaped. On a machine it also leaves the agent's cgroup,
// whose weight would put it before the tasks.
io::Task<void> lower_priority(io::Loop& loop, int pid);

}  // namespace steppe::bulk
