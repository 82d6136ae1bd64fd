#pragma once

#include <string>
#include <vector>

namespace steppe::netboot {

// steppe ask-admission DIRECTORY URL MACS UUID HARDWARE [NAMING-MACS [confirm]]: for steppe-node, on a machine that
// waits for its configuration. URL and UUID may be empty. MACS are parted by commas, and the first NAMING-MACS of them
// identify the machine. `confirm` is BootServer::must_confirm. STEPPE_NETBOOT_KEY has the enrolment key. Writes lines
// for the console to standard output, and ends with 0 once the documents lie in DIRECTORY (init/machine/boot_server.h);
// 1 after a fault, 2 for words that it does not know.
//
// The process holds no capability and changes no file outside DIRECTORY (kernel::confine_self).
inline constexpr const char* kAskCommand = "ask-admission";
int run_ask_command(const std::vector<std::string>& words);

}  // namespace steppe::netboot
