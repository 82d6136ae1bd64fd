#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::client {

// Turns a POSIX ACL as GNU tar and bsdtar write it ("user::rw-,user:1000:r--,...") into the value of its extended
// attribute (linux/posix_acl_xattr.h). kUnsupported if it has a user or group by name alone, kCorrupt if it is no ACL.
Result<std::string> posix_acl_from_text(std::string_view text);

}  // namespace steppe::client
