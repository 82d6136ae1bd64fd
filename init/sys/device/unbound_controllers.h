#pragma once

#include <string>
#include <vector>

namespace steppe::device {

// (blocks) The storage, network and USB controllers on the PCI bus that no driver has taken, each as a person would
// look it up: "network controller 1022:2000 at 0000:00:03.0". `root` ends in a slash.
std::vector<std::string> unbound_controllers(const std::string& root);

}  // namespace steppe::device
