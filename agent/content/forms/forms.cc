#include "agent/content/forms/forms.h"

#include <zstd.h>

#include <format>

#include "agent/fetch/registry/layer_unpack.h"
#include "agent/fetch/registry/saved_image.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {

Result<bool> is_compressed(const kernel::Fd& file) {
  std::string first(8, '\0');
  STEPPE_TRY(const size_t count, kernel::read_at(file, 0, std::as_writable_bytes(std::span(first))));
  first.resize(count);
  return archive::detect_compression(first) != archive::Compression::kNone;
}

Result<Form> write_decompressed(const kernel::Fd& file, const kernel::Fd& into, Bytes limit) {
  registry::FileSource raw(file, 0, UINT64_MAX);
  STEPPE_TRY(const auto plain, registry::decompress_by_content(raw));

  Form form;
  upgrade::Sha256 hash;
  std::string buffer(256 << 10, '\0');
  const ByteSpan bytes = std::as_writable_bytes(std::span(buffer));
  for (size_t count = 1; count > 0;) {
    STEPPE_TRY(count, plain->read(bytes));
    form.size += count;
    if (form.size > limit.count)
      return {Code::kExhausted, std::format("it decompresses to more than {} bytes", limit.count)};
    hash.add(bytes.first(count));
    STEPPE_TRY_VOID(bulk::write(into, "the decompressed file", bytes.first(count)));
  }

  STEPPE_TRY(const upgrade::Digest digest, hash.finish());
  form.digest = "sha256:" + hex(digest);
  return form;
}

std::optional<std::string> compressed_piece(std::string_view piece) {
  constexpr int kLevel = 3;
  std::string frame(piece.size() - piece.size() / 10, '\0');
  const size_t size = ZSTD_compress(frame.data(), frame.size(), piece.data(), piece.size(), kLevel);
  if (ZSTD_isError(size) != 0) return std::nullopt;

  frame.resize(size);
  return frame;
}

Result<std::string> decompressed_piece(std::string_view frame, size_t limit) {
  std::string piece(limit, '\0');
  const size_t size = ZSTD_decompress(piece.data(), piece.size(), frame.data(), frame.size());
  if (ZSTD_isError(size) != 0) return {Code::kCorrupt, std::format("zstd: {}", ZSTD_getErrorName(size))};

  piece.resize(size);
  return piece;
}

}  // namespace steppe::content
