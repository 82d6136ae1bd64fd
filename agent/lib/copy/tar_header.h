#pragma once

#include <string>

#include "init/sys/kernel/beneath.h"

namespace steppe::copy {

inline constexpr size_t kTarBlock = 512, kTarNameField = 100;

struct TarHeader {
  char type = '0';
  std::string name, link = {};  // cut to kTarNameField
  uint64_t mode = 0, size = 0, modified_s = 0, uid = 0, gid = 0;
  bool posix = false;  // else GNU's format
};

std::string tar_block(const TarHeader& header);
// The zeros that follow content of this size.
std::string tar_padding(uint64_t size);

// (blocks) What the header of a symbolic link names.
Result<std::string> link_target(const kernel::Beneath& tree, const std::string& path);

}  // namespace steppe::copy
