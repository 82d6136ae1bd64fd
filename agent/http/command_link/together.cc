#include "agent/http/command_link/together.h"

#include <algorithm>

#include "init/io/scope.h"

namespace steppe::cli {
namespace {

io::Task<void> run_next_steps(std::vector<io::Task<Result<>>>& steps, size_t& next, Result<>& outcome) {
  while (next < steps.size()) {
    io::Task<Result<>> step = std::move(steps[next++]);
    Result<> done = co_await std::move(step);
    if (outcome.ok()) outcome = std::move(done);
  }
}

}  // namespace

io::Task<Result<>> run_together(io::Loop& loop, std::vector<io::Task<Result<>>> steps, size_t at_once) {
  Result<> outcome;
  size_t next = 0;
  io::Scope scope(loop);
  for (size_t i = 0; i < std::min(at_once, steps.size()); ++i) scope.spawn(run_next_steps(steps, next, outcome));
  co_await scope.join();
  co_return outcome;
}

}  // namespace steppe::cli
