#pragma once

#include <string>
#include <utility>
#include <vector>

#include "drivers/api/container_config.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/mounts.h"

// The detached mounts that containers are made of. All calls block.
namespace steppe::oci {

using MountOptions = std::vector<std::pair<std::string, std::string>>;  // an empty value is a flag

// `attributes` are MOUNT_ATTR_*. The error has the kernel's own message, if it left one.
Result<kernel::DetachedMount> make_file_system(const std::string& type, const MountOptions& options,
                                               uint64_t attributes);

// An overlay of `layers` (lowest first), with its writable layer in `scratch`. Nothing of it is ever synced.
// With `kept`, the writable layer is there instead, and fsync(2) works on it.
Result<kernel::DetachedMount> make_overlay(const std::vector<std::string>& layers, const kernel::Beneath& scratch,
                                           uint64_t attributes, const kernel::Beneath* kept = nullptr);

// A view of a file or directory with all mounts below it.
Result<kernel::DetachedMount> make_bind(const kernel::Fd& source, uint64_t attributes,
                                        drivers::ContainerMount::Propagation propagation = {});

// Opens an entry of a file system that was just made, or with "." its top.
Result<kernel::Fd> open_in_mount(const kernel::DetachedMount& mount, std::string_view name, int flags);

// Copies what `from` holds into the empty directory `to`, with owners, modes, times and symbolic links, and gives `to`
// the owner and mode of `from`.
Result<> copy_directory(const kernel::Fd& from, const kernel::Fd& to);

// Changes the owner of a file, or of a directory and all in it. Follows no link, and enters no other file system.
Result<> change_owners(const kernel::Fd& top, uint32_t uid, uint32_t gid);

}  // namespace steppe::oci
