#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace steppe::kernel {

// One record of /dev/kmsg ("6,339,5140900,-;text\n KEY=value\n"). Pure.
struct KernelLine {
  int64_t since_boot_us = 0;
  int level = 0;
  std::string_view text;
  uint64_t sequence = 0;
};
std::optional<KernelLine> parse_kmsg(std::string_view record);

}  // namespace steppe::kernel
