#pragma once

#include <cstdint>
#include <string>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

// Finds and makes the holes of sparse files (lseek(2), fallocate(2)). The calls block.
namespace steppe::volumes {

struct DataRange {
  uint64_t begin = 0, end = 0;
};

// Returns the first range of data between `from` and `to`. It is empty and begins at `to` if there is none. A file system
// that does not know its holes has only data.
Result<DataRange> next_data(const kernel::Fd& file, uint64_t from, uint64_t to);

// Makes this part of the file read as zeros, and frees its blocks where the file system can. The size stays.
Result<> make_hole(const kernel::Fd& file, const std::string& name, DataRange range);

}  // namespace steppe::volumes
