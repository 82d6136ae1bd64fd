#pragma once

#include <string>

// Tells a deleted directory from one whose disk is not mounted. The functions block, and may hang on a share.
namespace steppe::client {

// Returns where the file system of `path`, or of its nearest existing parent, is mounted. Empty if that is unknown.
std::string mount_point_of(const std::string& path);

// Returns the UUID of the file system of `path`, or of its nearest existing parent, in hex. Empty before Linux 6.9, and
// for the file systems that may get a new one at each mount.
std::string file_system_of(const std::string& path);

// Returns whether `path` is missing although a file system is mounted where its own was. False in any doubt.
bool is_deleted_from(const std::string& mount_point, const std::string& path);

}  // namespace steppe::client
