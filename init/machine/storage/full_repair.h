#pragma once

#include <string>
#include <vector>

#include "init/machine/repair/records.h"
#include "init/machine/storage/hardware.h"

// The repair that may lose files, and so is made only when the owner asks. The request is a mark in the partition table:
// it needs no sound file system, and a repair that a power cut ends begins again.
namespace steppe::storage {

inline constexpr const char* kXfsRepairer = "/usr/sbin/xfs_repair";

// `partitions` are paths such as "/dev/vda3". Returns those that it has marked; kNotFound if no disk has any.
Result<std::vector<std::string>> mark_for_repair(Hardware& hardware, const std::vector<std::string>& partitions);

struct FullRepair {
  repair::PartitionRepair shown;
  std::string tool_log = {};
};

// Repairs the ext4 or XFS that `file_system` would mount. It is not mounted, before or afterwards. Sets the verdict and
// the lines.
FullRepair repair_file_system(Hardware& hardware, const kernel::MountRequest& file_system, Duration limit);

}  // namespace steppe::storage
