#pragma once

#include <algorithm>
#include <utility>

#include "tests/sim/sim_loop.h"

namespace steppe::sim {

// The loop of a starved program: it runs and pauses in turn, and what falls due in a pause waits for its end.
class PausingLoop final : public io::Loop {
 public:
  struct Cycle {
    Duration runs{}, pauses{}, offset{};
  };

  explicit PausingLoop(SimLoop& loop) : loop_(loop) {}

  void set_cycle(Cycle cycle) { cycle_ = cycle; }
  // The first instant from `at` on at which the program runs.
  MonoTime awake_at(MonoTime at) const {
    if (cycle_.pauses == Duration::zero()) return at;

    const Duration into_cycle = (at - MonoTime() + cycle_.offset) % (cycle_.runs + cycle_.pauses);
    return at + std::max(cycle_.pauses - into_cycle, Duration::zero());
  }

  MonoTime now() const override { return loop_.now(); }
  WallTime wall() const override { return loop_.wall(); }
  void post(io::Work work) override { loop_.post(std::move(work)); }
  TimerId start_timer(MonoTime at, io::Work work) override { return loop_.start_timer(awake_at(at), std::move(work)); }
  void cancel_timer(TimerId id) override { loop_.cancel_timer(id); }
  Result<WatchId> watch(int fd, io::Readiness readiness, io::Work work) override {
    return loop_.watch(fd, readiness, std::move(work));
  }
  void unwatch(WatchId id) override { loop_.unwatch(id); }
  void run_on_pool(io::Work work, io::Work done) override { loop_.run_on_pool(std::move(work), std::move(done)); }
  bool on_thread() const override { return true; }

 private:
  SimLoop& loop_;
  Cycle cycle_;
};

}  // namespace steppe::sim
