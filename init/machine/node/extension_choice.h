#pragma once

#include <set>
#include <string>

#include "init/upgrade/extension/choice.h"

// Which extensions of a generic image a machine uses. `root` is "/" but in tests.
namespace steppe::node {

// By its graphics cards, and by the configuration on its own disks and firmware, as there is no network yet.
extension::Chosen chosen_extensions(const std::string& root);

// By its PCI and USB devices.
std::set<std::string> suggested_extensions(const std::string& root);

}  // namespace steppe::node
