#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/model/disks/disk_fault.h"
#include "init/sys/kernel/mounts.h"

// Finds out whether a disk has failed, and writes nothing to it. The calls block, and may hang.
namespace steppe::client {

// A flush reaches the device, and so wakes a disk that sleeps.
enum class DiskProbe : uint8_t { kFlush, kQuiet };

// Looks at the file system of `path`, or of its nearest parent that exists. A full disk has not failed.
std::optional<model::FailingDisk> probe_disk(const std::string& path, DiskProbe probe);

// Returns what an errno of a disk's directory says about the disk. Pure.
std::optional<model::DiskFault> disk_fault_of_errno(int number);
// Returns what a file system's options say. Since Linux 6.15, ext4 shows its errors only there. Pure.
std::optional<model::DiskFault> disk_fault_of_mount(const kernel::MountEntry& mount);

// The file of the state directory that lists the directories which have been seen on another disk, one on each line.
inline constexpr const char* kOtherDisksFile = "other_disks";
// Returns the first of those that is now on the state's disk or in memory, and adds new ones to the file.
std::optional<model::FailingDisk> find_missing_disk(const std::string& state_dir,
                                                    const std::vector<std::string>& directories);

}  // namespace steppe::client
