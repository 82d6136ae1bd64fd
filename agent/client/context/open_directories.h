#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "init/base/result.h"

namespace steppe::client {

// Closes the allocations in `alloc_dir` that earlier releases left open to every user, and opens all to `users`. Tasks
// that still run there without isolation keep their access. Blocks.
Result<> close_open_directories(const std::string& alloc_dir, std::span<const uint32_t> users);

}  // namespace steppe::client
