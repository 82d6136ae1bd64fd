#pragma once

#include <map>
#include <string>
#include <vector>

#include "drivers/api/device_options.h"

namespace steppe::devices {

struct HugePages {
  std::map<std::string, std::string> attributes;  // "memory.hugepages.2m" -> the number of pages
  int64_t mib = 0;                                // that they take from the memory for tasks
  std::vector<std::string> problems;
};

// (blocks) Reserves the configured pages (the kernel's Documentation/admin-guide/mm/hugetlbpage.rst). A size that is
// not configured is left as it is.
HugePages reserve_huge_pages(const drivers::DeviceOptions& options);

}  // namespace steppe::devices
