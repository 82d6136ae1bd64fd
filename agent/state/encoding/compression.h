#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "init/base/result.h"

// Allocs repeat each other, in the log and in snapshots. From cluster version 4 on, a run of them is stored as one zstd
// frame that states its size.
namespace steppe::state {

// nullopt: the bytes are few, or do not shrink to half.
std::optional<std::string> compress(std::string_view bytes);
// kCorrupt when the frame is damaged, or holds more than `most` bytes.
Result<std::string> expand(std::string_view frame, size_t most);

}  // namespace steppe::state
