#pragma once

#include <cstdint>
#include <string>

#include "init/sys/kernel/beneath.h"

namespace steppe::machine_api {

// Says which kernel panic or watchdog ended the boot before this one. It is empty if none did, and if the hardware keeps no
// trace of it. `root` is "" except in tests. Blocks.
std::string read_last_crash(const std::string& root);

// The kernel's messages of the newest crash that is kept in `log`, which is /state/log. It is empty if that was kept
// before `not_before_s`. Blocks.
std::string read_crash_log(const kernel::Beneath& log, int64_t not_before_s);

// The innermost functions of that crash's stack, each before its caller: "tg3_poll < net_rx_action". Blocks.
std::string read_panic_trace(const std::string& root);

}  // namespace steppe::machine_api
