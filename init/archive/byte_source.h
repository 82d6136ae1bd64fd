#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/result.h"

namespace steppe::archive {

// Bytes in order, pulled. Blocks; for the process that unpacks.
class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // At least one byte unless the end (0).
  virtual Result<size_t> read(ByteSpan into) = 0;
};

// Bytes at any offset, as a zip archive needs.
class RandomSource {
 public:
  virtual ~RandomSource() = default;
  virtual uint64_t size() const = 0;
  virtual Result<size_t> read_at(uint64_t offset, ByteSpan into) = 0;
};

class MemorySource final : public ByteSource {
 public:
  explicit MemorySource(std::string_view bytes) : rest_(bytes) {}
  Result<size_t> read(ByteSpan into) override {
    const size_t count = std::min(into.size(), rest_.size());
    std::ranges::copy(as_bytes(rest_.substr(0, count)), into.begin());
    rest_.remove_prefix(count);
    return count;
  }

 private:
  std::string_view rest_;
};

enum class Compression : uint8_t { kNone, kGzip, kZstd, kXz, kBzip2 };

// What `from` holds, decompressed. A cut or damaged stream is kCorrupt at the place where it shows. Memory is bounded:
// zstd windows up to 128 MiB, xz up to 256 MiB.
std::unique_ptr<ByteSource> decompress(ByteSource& from, Compression compression);

// By the first bytes: gzip, zstd and xz. Anything else is kNone, also bzip2, which only an artifact's name selects.
Compression detect_compression(std::string_view first_bytes);

}  // namespace steppe::archive
