#pragma once

#include <string>
#include <string_view>

// The kernel passes its command line only to built-in drivers. This does it for modules, as modprobe(8) would.
namespace steppe::boot {

// Has a file for each module that has refused the parameters from the command line, which the file repeats.
inline constexpr std::string_view kRefusedArguments = "/run/steppe/refused-arguments";

struct ModuleArguments {
  bool blacklisted = false;  // by modprobe.blacklist=NAME,NAME
  std::string parameters;  // of MODULE.PARAMETER=VALUE, each followed by a space
};

// `module` has '_' for '-'. Pure.
ModuleArguments module_arguments(std::string_view command_line, std::string_view module);

// Returns "usb_storage" for "kernel/drivers/usb-storage.ko". Pure.
std::string module_of_file(std::string_view path);

}  // namespace steppe::boot
