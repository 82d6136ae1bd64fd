#pragma once

#include <string>
#include <string_view>

namespace steppe::kernel {

// Asks for a console on the screen alone. The kernel ignores this argument: no `console=` takes back an earlier one.
inline constexpr std::string_view kScreenOnlyArgument = "console.screen_only";

// Takes the kernel's console off every serial port, by the port's file `console` in sysfs, if the command line has
// kScreenOnlyArgument. Returns whether it has. `root` is "/" but in tests.
bool free_serial_ports(const std::string& root);

}  // namespace steppe::kernel
