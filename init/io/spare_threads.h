#pragma once

#include <cstddef>
#include <memory>

#include "init/base/clock.h"
#include "init/io/loop.h"

namespace steppe::io {

// The threads behind Loop::run_on_spare_thread(). A few calls run at a time, and one that has run for kSlowCall no longer
// counts among them, so calls that hang delay the others once and briefly. Threads end when they have been idle for a
// while. One that is still in a call when this is destroyed is left behind.
class SpareThreads {
 public:
  static constexpr Duration kSlowCall = std::chrono::milliseconds(250);
  static constexpr size_t kMaxThreads = 512;  // with so many calls hanging, further ones wait

  // `done` is posted to `loop`, which owns this.
  SpareThreads(Loop& loop, size_t at_a_time);
  SpareThreads(const SpareThreads&) = delete;
  // Waits a second at most for calls that are running. Those that have not begun are dropped.
  ~SpareThreads();

  void submit(Work work, Work done);  // loop thread
  bool busy() const;  // any thread

 private:
  struct Shared;
  static void serve(const std::shared_ptr<Shared>& shared);
  void add_threads();

  Loop& loop_;
  std::shared_ptr<Shared> shared_;
  bool timer_set_ = false;
};

}  // namespace steppe::io
