#pragma once

#include <optional>
#include <string>

#include "init/machine/gpt.h"

namespace steppe::storage {

// What a disk or partition holds, by what stands where file systems have their names: "ext4", "vfat", "xfs", "btrfs", "crypto_LUKS",
// "LVM2_member", "swap", "squashfs", "iso9660", "dos" (a partition table of old); "" when its first 128 KiB are nothing but zeros, else
// "unknown data". Also "ext4" when only the copy of its superblock at 128 MiB is there: such a one is damaged, not blank. Pure over the
// reader, which has blocks of `disk.block_bytes()`.
Result<std::string> content_of(machine::BlockReader& disk);

// The name of the file system there; "" without one, and for kinds that have none. A vfat's is the one in its root directory, which is all that
// Windows writes; else the boot sector's, where formatting leaves it.
Result<std::string> label_of(machine::BlockReader& disk);

// Its UUID or serial number as blkid(8) prints it; "" for kinds that have none.
Result<std::string> uuid_of(machine::BlockReader& disk);

// Content and label for people: `ext4 "photos"`, or what content_of() gives.
Result<std::string> description_of(machine::BlockReader& disk);

// How large the ext4 there says it is. kNotFound: its first superblock is not there.
Result<Bytes> ext4_size(machine::BlockReader& disk);

}  // namespace steppe::storage
