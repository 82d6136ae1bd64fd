#pragma once

#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::kernel {

// The time of day, by adjtimex(2). Both need CAP_SYS_TIME, and both tell the kernel that its clock is kept: it then writes it to the
// hardware's every eleven minutes. `error`: how far it may be off afterwards.

// All at once.
Result<> set_clock(Duration off, Duration error);
// Little by little, by the kernel's control loop, which also learns how fast this machine's oscillator is. At most half a second.
Result<> steer_clock(Duration off, Duration error, int time_constant);

// All at once, from a source that is only better than nothing: the kernel goes on saying that its clock is not kept.
Result<> shift_clock(Duration off);
// Whether set_clock() or steer_clock() has been called within about nine hours.
bool clock_is_kept();

}  // namespace steppe::kernel
