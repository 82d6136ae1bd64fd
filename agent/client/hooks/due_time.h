#pragma once

#include "init/io/wait.h"

namespace steppe::client {

// When something that expires has to be renewed: by the monotonic clock or by the wall clock, whichever is first. The
// wall clock steps when a machine first learns the time or is resumed, and certificates and tokens end by it.
class DueTime {
 public:
  DueTime() = default;  // is over
  static DueTime in(const io::Loop& loop, Duration duration) { return {loop.now() + duration, loop.wall() + duration}; }

  Duration left(const io::Loop& loop) const;  // zero when it is over
  bool over(const io::Loop& loop) const { return left(loop) == Duration::zero(); }

 private:
  DueTime(MonoTime at, WallTime wall) : at_(at), wall_(wall) {}

  MonoTime at_;
  WallTime wall_;
};

// It notices a step of the wall clock within 20 s. kCancelled when stopped first.
io::Task<Result<>> sleep_until_due(io::Loop& loop, DueTime due, std::stop_token stop);

}  // namespace steppe::client
