#pragma once

#include <string>

#include "init/sys/kernel/beneath.h"

// Reads and writes the content of the files that a transfer carries. The calls block.
namespace steppe::kernel {

// Returns fewer bytes only at the end of the file.
Result<std::string> read_range(const Fd& file, uint64_t offset, uint64_t length);
// Zeros beyond the end of the file become a hole. Returns how many bytes were stored.
Result<uint64_t> write_range(const Fd& file, const std::string& name, uint64_t offset, std::string_view data);
Result<std::string> link_target(const Beneath& tree, const std::string& path);

bool is_all_zeros(std::string_view data);

}  // namespace steppe::kernel
