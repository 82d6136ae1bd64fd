#pragma once

#include <map>
#include <utility>
#include <vector>

#include "tests/sim/sim_loop.h"

namespace steppe::sim {

// The loop as one machine has it: the same time passes on all, and each has a clock of its own that somebody may set.
class MachineLoop final : public io::Loop {
 public:
  explicit MachineLoop(SimLoop& loop) : loop_(loop) {}

  MonoTime now() const override { return loop_.now(); }
  WallTime wall() const override { return {loop_.wall().unix_ns + shift_.count()}; }
  void set_clock(Duration ahead) { shift_ = ahead; }
  void post(io::Work work) override { loop_.post(std::move(work)); }
  TimerId start_timer(MonoTime at, io::Work work) override { return loop_.start_timer(at, std::move(work)); }
  void cancel_timer(TimerId id) override { loop_.cancel_timer(id); }
  Result<WatchId> watch(int fd, io::Readiness, io::Work work) override {
    if (ready_.at(fd)) work();
    else watches_.emplace(last_watch_ + 1, std::pair(fd, std::move(work)));
    return ++last_watch_;
  }
  void unwatch(WatchId id) override { watches_.erase(id); }
  void run_on_pool(io::Work work, io::Work done) override { loop_.run_on_pool(std::move(work), std::move(done)); }
  bool on_thread() const override { return true; }

  // A descriptor that only this loop knows. Once ready, it stays so.
  int new_descriptor() {
    ready_.push_back(false);
    return static_cast<int>(ready_.size() - 1);
  }
  void make_ready(int fd) {
    ready_.at(fd) = true;
    for (auto at = watches_.begin(); at != watches_.end();) {
      if (at->second.first == fd) watches_.extract(at++).mapped().second();
      else ++at;
    }
  }

 private:
  SimLoop& loop_;
  Duration shift_{};
  std::vector<bool> ready_;
  std::map<WatchId, std::pair<int, io::Work>> watches_;
  WatchId last_watch_ = 0;
};

}  // namespace steppe::sim
