#pragma once

#include <string>
#include <vector>

namespace steppe::node {

// Returns the paths, below `root`, of the kernel's consoles and of boot::additional_consoles().
std::vector<std::string> console_devices(const std::string& root);

}  // namespace steppe::node
