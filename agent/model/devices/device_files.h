#pragma once

#include <string>
#include <string_view>

// A node lists the entries of its /dev, so that a job can ask for one by a constraint. Pure.
namespace steppe::model {

inline constexpr const char* kDeviceFilesAttribute = "unique.steppe.device_files";

// Returns the entry that stands for a path, as "dri" does for /dev/dri/card0. Empty for what no node lists: devices that
// all have, and those that are made on demand.
std::string listed_device_file(std::string_view path);

}  // namespace steppe::model
