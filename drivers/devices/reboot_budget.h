#pragma once

#include <optional>
#include <string>

#include "drivers/api/device_options.h"

namespace steppe::devices {

// `earlier` lists the Unix times of the reboots so far. Returns the list with a reboot at `now`, or nothing when the
// policy allows no more. A time in the future counts: the clock may have gone back.
std::optional<std::string> spend_reboot(const drivers::RebootPolicy& policy, std::string_view earlier, WallTime now);

}  // namespace steppe::devices
