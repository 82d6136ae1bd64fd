#include "init/sys/kernel/wall_clock.h"

#include <sys/timex.h>

#include <cerrno>

namespace steppe::kernel {
namespace {

Result<> tell(timex& wanted, Duration error, const char* what) {
  wanted.modes |= ADJ_NANO | ADJ_STATUS | ADJ_MAXERROR | ADJ_ESTERROR;
  wanted.status = STA_PLL;  // without STA_UNSYNC: the clock is kept
  wanted.maxerror = wanted.esterror = static_cast<long>(error / std::chrono::microseconds(1)) + 1;
  if (::adjtimex(&wanted) < 0) return Error::from_errno(errno, what);
  return {};
}

timex step_by(Duration off) {
  timex wanted = {};
  wanted.modes = ADJ_SETOFFSET | ADJ_NANO;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(off);
  wanted.time.tv_sec = static_cast<time_t>(seconds.count());
  wanted.time.tv_usec = static_cast<suseconds_t>((off - seconds).count());  // nanoseconds, by ADJ_NANO, and never negative
  return wanted;
}

}  // namespace

Result<> set_clock(Duration off, Duration error) {
  timex wanted = step_by(off);
  return tell(wanted, error, "set the clock");
}

Result<> shift_clock(Duration off) {
  timex wanted = step_by(off);
  return ::adjtimex(&wanted) < 0 ? Error::from_errno(errno, "set the clock") : Result<>();
}

bool clock_is_kept() {
  timex state = {};
  return ::adjtimex(&state) >= 0 && (state.status & STA_UNSYNC) == 0;
}

Result<> steer_clock(Duration off, Duration error, int time_constant) {
  timex wanted = {};
  wanted.modes = ADJ_OFFSET | ADJ_TIMECONST;
  wanted.offset = static_cast<long>(off.count());
  wanted.constant = time_constant;
  return tell(wanted, error, "steer the clock");
}

}  // namespace steppe::kernel
