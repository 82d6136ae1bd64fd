#pragma once

#include <optional>
#include <string>

#include "init/machine/gpt_write.h"

namespace steppe::storage {

// Returns what a disk or partition holds, in libblkid's words: "xfs", "crypto_LUKS", "linux_raid_member", or a partition table such as "dos".
// ext2 and ext3 count as "ext4", and so does one that has only the copy of its superblock at 128 MiB. Several signatures are joined by " and ".
// "" means blank: there is no signature, and the first 128 KiB are zeros. Otherwise it is "unknown data", as on some encrypted disks.
Result<std::string> content_of(machine::BlockReader& disk);

// The same for a partition of the machine's own. What the disk held in an earlier life does not hide its ext4, XFS, LUKS or vfat.
Result<std::string> own_content_of(machine::BlockReader& partition);

// Returns only the signatures, without a partition table or unknown data.
Result<std::string> signatures_of(machine::BlockReader& disk);

// Zeroes the magic bytes of each signature, as wipefs(8) does. The partition table stays.
Result<> erase_signatures(machine::BlockWriter& disk);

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
