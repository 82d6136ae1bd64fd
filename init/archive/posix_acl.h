#pragma once

#include "init/archive/entries.h"

struct archive_entry;

namespace steppe::archive {

// Adds the ACLs that GNU tar and bsdtar write as text to the entry's extended attributes (linux/posix_acl_xattr.h), or
// sets its `acl_fault`.
void read_acls(::archive_entry* header, TarEntry& entry);

}  // namespace steppe::archive
