#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/machine/gpt.h"

// XFS for the data partition. Its reflinks let a standby copy pause a large database only briefly.
namespace steppe::storage {

inline constexpr const char* kXfsFormatter = "/usr/sbin/mkfs.xfs";
inline constexpr std::string_view kXfs = "xfs";

// Whether the running image has the module and mkfs.xfs.
enum class XfsSupport : uint8_t { kLacking, kPresent };

// Whether a new data partition gets XFS. `configured` is "ext4", "xfs", or empty to go by the disk's size. kUnsupported:
// the configuration asks for what the image lacks.
Result<bool> chooses_xfs(std::string_view configured, uint64_t disk_bytes, XfsSupport support);

std::vector<std::string> xfs_format_arguments(const std::string& device, const std::string& label,
                                              const std::string& uuid, Bytes size);
// Whether a partition that xfs_format_arguments() has laid out still has its second superblock.
Result<bool> has_spare_xfs_superblock(machine::BlockReader& partition);

// How large the file system says it is. kNotFound: there is no XFS.
Result<Bytes> xfs_size(machine::BlockReader& disk);

// These take a mount point, and block.
bool is_xfs(const std::string& target);
Result<> grow_xfs(const std::string& target, Bytes size);

}  // namespace steppe::storage
