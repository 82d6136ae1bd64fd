#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/fd.h"

// Of several `console=` arguments for one type of port, the kernel uses only the first, which is the image's
// (Documentation/admin-guide/serial-console.rst). The machine's own console serves the others too.
namespace steppe::boot {

struct SerialConsole {
  std::string name;  // "ttyS1"
  uint32_t baud = 9600;  // as the kernel's default
};

// Returns the ports that the kernel passes over. Pure.
std::vector<SerialConsole> additional_consoles(std::string_view command_line);

// Opens the port for writing and sets its speed. The result is not valid if the port is missing.
kernel::Fd open_serial_console(const SerialConsole& console);

// Asks for a console on the screen alone. The kernel ignores this argument: no `console=` takes back an earlier one.
inline constexpr std::string_view kScreenOnlyArgument = "console.screen_only";

// Takes the kernel's console off every serial port, by the port's file `console` in sysfs, if the command line has
// kScreenOnlyArgument. Returns whether it has. `root` is "/" but in tests.
bool free_serial_ports(const std::string& root);

}  // namespace steppe::boot
