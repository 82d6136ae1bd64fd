#pragma once

#include <string>

namespace steppe::machine_api {

// Says which kernel panic or watchdog ended the boot before this one. It is empty if none did, and if the hardware keeps no
// trace of it. `root` is "" except in tests. Blocks.
std::string read_last_crash(const std::string& root);

}  // namespace steppe::machine_api
