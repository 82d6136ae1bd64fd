#pragma once

#include <cstdint>
#include <string>

#include "init/base/bytes.h"
#include "init/base/result.h"

// Format 2 of a log entry, from state::kDenseLogVersion on: the header of format 1 (commands.h), then the command as one
// zstd frame that states its size. Plans and reports repeat themselves for each alloc, and shrink to about a tenth.
namespace steppe::server {

inline constexpr uint32_t kCompressedEntryFormat = 2;

// Takes format 1, and leaves it so where the entry is small or would not shrink.
std::string compress_entry(std::string entry);
// The command of an entry of format 2. kCorrupt when it is damaged or larger than kMaxCommand.
Result<std::string> command_of_compressed(ByteView entry);

}  // namespace steppe::server
