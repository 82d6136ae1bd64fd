#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

// Which extensions of a generic image a machine uses. `root` is "/" but in tests.
namespace steppe::node {

// By the configuration on its own disks and firmware, as there is no network yet. Absent: all.
std::optional<std::vector<std::string>> chosen_extensions(const std::string& root);

// By its PCI and USB devices.
std::set<std::string> suggested_extensions(const std::string& root);

}  // namespace steppe::node
