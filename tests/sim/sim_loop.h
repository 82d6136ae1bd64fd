#pragma once

#include <deque>
#include <map>
#include <queue>
#include <unordered_map>
#include <vector>

#include "init/base/rng.h"
#include "init/io/loop.h"

namespace steppe::sim {

// A loop whose time passes only when there is nothing to do. All chance comes from its Rng: the same
// seed gives the same run.
class SimLoop final : public io::Loop {
 public:
  explicit SimLoop(Rng& rng) : rng_(rng) {}

  MonoTime now() const override { return now_; }
  WallTime wall() const override { return {1'700'000'000'000'000'000 + now_.ns + wall_shift_.count()}; }
  // Somebody sets the clock.
  void shift_wall(Duration by) { wall_shift_ += by; }
  void post(io::Work work) override { posted_.emplace_back(++order_, std::move(work)); }
  TimerId start_timer(MonoTime at, io::Work work) override { return add(std::max(at, now_), std::move(work)); }
  void cancel_timer(TimerId id) override;
  Result<WatchId> watch(int, io::Readiness, io::Work) override { return Error(Code::kUnsupported, "no descriptors in simulation"); }
  void unwatch(WatchId) override {}
  void run_on_pool(io::Work work, io::Work done) override;
  bool on_thread() const override { return true; }

  Rng& rng() { return rng_; }
  // Runs the next thing, moving time forward to it. False when there is none.
  bool turn();
  void run_for(Duration duration);
  // Turns until `done` or `limit` has passed; whether it was done.
  bool run_until(const std::function<bool()>& done, Duration limit);
  uint64_t turns() const { return turns_; }

 private:
  TimerId add(MonoTime at, io::Work work);
  bool due_by(MonoTime until);
  io::Work free_slot(uint32_t slot);
  // All runs by its instant, then by its order. A cancelled timer stays in the queue until it comes first.
  struct Timer {
    MonoTime at;
    uint64_t order = 0;
    uint32_t slot = 0;
    friend bool operator>(const Timer& a, const Timer& b) { return a.at != b.at ? a.at > b.at : a.order > b.order; }
  };
  using Ordered = std::pair<uint64_t, io::Work>;
  Rng& rng_;
  MonoTime now_{1'000'000'000};
  Duration wall_shift_{};
  uint64_t order_ = 0;
  uint64_t turns_ = 0;
  std::deque<Ordered> posted_;
  std::priority_queue<Timer, std::vector<Timer>, std::greater<>> timers_;
  std::vector<Ordered> slots_;  // order 0: free
  std::vector<uint32_t> free_;
};

}  // namespace steppe::sim
