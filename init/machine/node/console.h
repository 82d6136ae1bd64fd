#pragma once

#include <string>
#include <vector>

namespace steppe::node {

// The terminals that the kernel has as consoles (/sys/class/tty/console/active below `root`), as paths below /dev.
std::vector<std::string> console_devices(const std::string& root);

}  // namespace steppe::node
