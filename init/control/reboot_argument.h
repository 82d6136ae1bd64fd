#pragma once

namespace steppe::control {

// If this file exists when the machine reboots, PID 1 passes its text, at most 63 bytes, to reboot(2).
inline constexpr const char* kRebootArgument = "/run/steppe/reboot-argument";

}  // namespace steppe::control
