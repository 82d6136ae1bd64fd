#pragma once

#include <stop_token>

#include "init/base/rng.h"
#include "init/io/wait.h"

namespace steppe::io {

// The pause between tries of something that fails. It doubles from `first` to `max`, and each pause is drawn from the upper
// half of its step, so that nodes which failed together do not come back together. Loop thread only.
class Backoff {
 public:
  struct Steps {
    Duration first, max;
  };
  // `loop` and `rng` outlive it.
  Backoff(Loop& loop, Rng& rng, Steps steps) : loop_(loop), rng_(rng), steps_(steps) {}

  // Counts a failure, and returns the pause before the next try.
  Duration next();
  // Counts a failure and sleeps. kCancelled when stopped.
  Task<Result<>> wait(std::stop_token stop) { return sleep_for(loop_, next(), std::move(stop)); }

  void reset() { failures_ = 0; }
  int failures() const { return failures_; }  // since the last reset()
  // True after 4, 8, 16, ... failures: a lasting fault is logged, but less and less often.
  bool worth_logging() const { return failures_ >= 4 && (failures_ & (failures_ - 1)) == 0; }

 private:
  Loop& loop_;
  Rng& rng_;
  Steps steps_;
  int failures_ = 0;
};

}  // namespace steppe::io
