#pragma once

#include <string>

// Tells a deleted directory from one whose disk is not mounted. Both functions block, and may hang on a share.
namespace steppe::client {

// Returns where the file system of `path`, or of its nearest existing parent, is mounted. Empty if that is unknown.
std::string mount_point_of(const std::string& path);

// Returns whether `path` is missing although a file system is mounted where its own was. False in any doubt.
bool is_deleted_from(const std::string& mount_point, const std::string& path);

}  // namespace steppe::client
