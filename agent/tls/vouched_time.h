#pragma once

#include <atomic>

#include "init/base/clock.h"

// A certificate of our own authority that is not valid yet shows that this host's clock is behind. There is one clock, so
// the process has one such note. Any thread.
namespace steppe::tls {

inline std::atomic<int64_t> vouched_unix_ns = 0;

// The start of the last such certificate since the previous call; 1970 without one.
inline WallTime take_vouched_time() { return WallTime{vouched_unix_ns.exchange(0)}; }

}  // namespace steppe::tls
