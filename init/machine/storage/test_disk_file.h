#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <map>
#include <string>

#include "init/base/assert.h"
#include "init/sys/kernel/fd.h"

namespace steppe::storage {

// Returns a sparse file of `count` blocks with what a test's disk holds, for libblkid. Blocks have 512 bytes.
inline kernel::Fd file_of_blocks(const std::map<uint64_t, std::string>& blocks, uint64_t count) {
  kernel::Fd file(::memfd_create("disk", MFD_CLOEXEC));
  bool written = ::ftruncate(file.get(), static_cast<off_t>(count * 512)) == 0;
  for (const auto& [number, bytes] : blocks) {
    if (bytes != std::string(512, '\0'))
      written &= ::pwrite(file.get(), bytes.data(), bytes.size(), static_cast<off_t>(number * 512)) > 0;
  }
  STEPPE_ASSERT(written);
  return file;
}

inline constexpr uint64_t kVmfsBlock = 2048;
inline std::string vmfs_magic() { return "\x0d\xd0\x01\xc0" + std::string(508, '\0'); }

}  // namespace steppe::storage
