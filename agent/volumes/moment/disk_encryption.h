#pragma once

#include <string>

#include "init/sys/kernel/beneath.h"

namespace steppe::volumes {

// (blocks) Whether all of the tree's file system lies on dm-crypt, also below LVM or RAID. `sys` is "/sys" but in tests.
bool is_on_encrypted_disk(const kernel::Beneath& tree, const std::string& sys = "/sys");

}  // namespace steppe::volumes
