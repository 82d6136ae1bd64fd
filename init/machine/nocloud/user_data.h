#pragma once

#include <string>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/sys/fat/volume.h"

namespace steppe::nocloud {

inline constexpr Bytes kMaxUserData = Bytes::kib(128);

// The file `user-data` at the root of an ISO 9660 or FAT file system, unpacked where it is packed by gzip, as cloud-init takes it. kNotFound: there
// is none; kExhausted: more than `most`, packed or not. Any bytes are safe to read.
Result<std::string> read_user_data(fat::Device& volume, Bytes most = kMaxUserData);

// Another file there, as it is.
Result<std::string> read_volume_file(fat::Device& volume, std::string_view name, Bytes most = kMaxUserData);

}  // namespace steppe::nocloud
