#pragma once

#include <string_view>

// Lists the kernel arguments and sysfs files that a configuration may set. They concern hardware alone: nothing here
// chooses a program, reaches kernel memory, or touches signatures and lockdown. Pure.
namespace steppe::machine {

// `name` has '_' for '-'. It is the kernel's own, or "MODULE.PARAMETER".
bool is_hardware_argument(std::string_view name);

// `pattern` is relative to /sys. True if every file that it can match is on the list.
bool is_hardware_file(std::string_view pattern);

}  // namespace steppe::machine
