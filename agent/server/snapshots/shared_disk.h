#pragma once

#include <string>

namespace steppe::server {

// Tells whether both paths are on one file system, or on block devices that lead to one disk through partitions,
// device-mapper or RAID. A path that does not exist is on none. Blocks.
bool share_a_disk(const std::string& one, const std::string& other);

}  // namespace steppe::server
