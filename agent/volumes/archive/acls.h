#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

// Reads the forms in which access control lists arrive. Pure.
namespace steppe::volumes {

// Turns a POSIX ACL as GNU tar and bsdtar write it ("user::rw-,user:1000:r--,...") into the value of its extended
// attribute (linux/posix_acl_xattr.h). kUnsupported if it has a user or group by name alone, kCorrupt if it is no ACL.
Result<std::string> posix_acl_from_text(std::string_view text);

// Every file on an NFSv4 share has an ACL (RFC 7530, 6.2.1). One that names only the owner, the group and everyone adds
// nothing to the mode.
bool nfs4_acl_says_only_mode(std::string_view value);

}  // namespace steppe::volumes
