#include "agent/state/encoding/compression.h"

#include <zstd.h>

#include <memory>

namespace steppe::state {

std::optional<std::string> compress(std::string_view bytes) {
  constexpr size_t kSmallest = 16 << 10;
  constexpr int kLevel = 1;
  if (bytes.size() < kSmallest) return std::nullopt;

  const size_t room = bytes.size() / 2;
  const auto frame = std::make_unique_for_overwrite<char[]>(room);
  const size_t made = ZSTD_compress(frame.get(), room, bytes.data(), bytes.size(), kLevel);
  if (ZSTD_isError(made) != 0) return std::nullopt;
  return std::string(frame.get(), made);
}

Result<std::string> expand(std::string_view frame, size_t most) {
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());  // errors are the largest numbers
  if (size > most) return Error(Code::kCorrupt, "the compressed bytes have no valid size");

  std::string bytes(size, '\0');
  if (ZSTD_decompress(bytes.data(), size, frame.data(), frame.size()) != size)
    return Error(Code::kCorrupt, "the compressed bytes are damaged");
  return bytes;
}

}  // namespace steppe::state
