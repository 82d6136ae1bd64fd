#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "init/base/result.h"

namespace steppe::kernel {

// Lets these users enter and list a directory, by its access control list (acl(5)). On a file system without such lists,
// the directory is given to the user, which works for one user only. Only the administrator may control `path`.
// Blocks. Thread-safe.
Result<> admit_users(const std::string& path, std::span<const uint32_t> uids);

}  // namespace steppe::kernel
