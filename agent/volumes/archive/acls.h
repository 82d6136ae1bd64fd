#pragma once

#include <string_view>

// Reads the access control lists of NFSv4. Pure.
namespace steppe::volumes {

// Every file on an NFSv4 share has an ACL (RFC 7530, 6.2.1). One that names only the owner, the group and everyone adds
// nothing to the mode.
bool nfs4_acl_says_only_mode(std::string_view value);

}  // namespace steppe::volumes
