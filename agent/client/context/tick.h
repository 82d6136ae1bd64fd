#pragma once

#include "init/base/clock.h"

namespace steppe::client {

// The first multiple of `period` after `now`. Duties that sleep until then wake an idle node together, and not each at a
// time of its own.
inline MonoTime next_tick(MonoTime now, Duration period) {
  if (period <= Duration::zero()) return now;
  return {now.ns - now.ns % period.count() + period.count()};
}

}  // namespace steppe::client
