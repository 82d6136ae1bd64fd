#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

// A small change inside a compressed layer changes all bytes behind it, so deltas are made between decompressed forms.
// All calls block.
namespace steppe::content {

// Returns whether the file begins as gzip, zstd or xz does.
Result<bool> is_compressed(const kernel::Fd& file);

struct Form {
  std::string digest;  // "sha256:..."
  uint64_t size = 0;
};
// Writes the file's decompressed bytes to `into`. kExhausted past `limit`.
Result<Form> write_decompressed(const kernel::Fd& file, const kernel::Fd& into, Bytes limit);

// Returns a zstd frame of the piece, or nothing if that saves less than a tenth.
std::optional<std::string> compressed_piece(std::string_view piece);
Result<std::string> decompressed_piece(std::string_view frame, size_t limit);

}  // namespace steppe::content
