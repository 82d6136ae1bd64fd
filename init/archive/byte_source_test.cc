#include "init/archive/byte_source.h"

#include <bzlib.h>
#include <gtest/gtest.h>
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

namespace steppe::archive {
namespace {

std::string gzip_of(std::string text, std::string out) {
  z_stream z{};
  ::deflateInit2(&z, Z_NO_COMPRESSION, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY);
  z.next_in = reinterpret_cast<Bytef*>(text.data());
  z.avail_in = text.size();
  z.next_out = reinterpret_cast<Bytef*>(out.data());
  z.avail_out = out.size();
  ::deflate(&z, Z_FINISH);
  ::deflateEnd(&z);
  return out.substr(0, z.total_out);
}

std::string compressed(std::string text, Compression how) {
  std::string out(text.size() + 1000, '\0');
  if (how == Compression::kGzip) return gzip_of(text, out);

  size_t size = 0;
  if (how == Compression::kZstd) {
    const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
    ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
    size = ZSTD_compress2(context.get(), out.data(), out.size(), text.data(), text.size());
  } else if (how == Compression::kXz) {
    EXPECT_EQ(::lzma_easy_buffer_encode(0, LZMA_CHECK_CRC64, nullptr, reinterpret_cast<uint8_t*>(text.data()),
                                        text.size(), reinterpret_cast<uint8_t*>(out.data()), &size, out.size()),
              LZMA_OK);
  } else {
    unsigned length = out.size();
    ::BZ2_bzBuffToBuffCompress(out.data(), &length, text.data(), text.size(), 1, 0, 0);
    size = length;
  }
  return out.substr(0, size);
}

Result<std::string> decompressed(const std::string& bytes, Compression how) {
  MemorySource source(bytes);
  const auto plain = decompress(source, how);
  std::string out;
  for (size_t count = 1; count > 0;) {
    std::byte piece[7];
    STEPPE_TRY(count, plain->read(piece));
    out += as_text({piece, count});
  }
  return out;
}

constexpr Compression kAll[] = {Compression::kGzip, Compression::kZstd, Compression::kXz, Compression::kBzip2};
constexpr const char* kText = "The quick brown fox jumps over the lazy dog";

TEST(Decompress, ReadsEmptyStreamsAndSeveralInARow) {
  for (const Compression how : kAll) {
    EXPECT_EQ(decompressed(compressed("", how), how).value(), "");
    EXPECT_EQ(decompressed(compressed("one", how) + compressed(kText, how), how).value(), std::string("one") + kText);
  }
  EXPECT_EQ(decompressed(compressed("one", Compression::kGzip) + '\0', Compression::kGzip).value(), "one");
}

TEST(Decompress, ACutStreamIsAnError) {
  for (const Compression how : kAll) {
    const std::string whole = compressed(kText, how);
    for (size_t size = 0; size < whole.size(); ++size)
      EXPECT_EQ(decompressed(whole.substr(0, size), how).error().code(), Code::kCorrupt) << size;
  }
}

TEST(Decompress, AFlippedBitNeverGivesAnotherText) {
  for (const Compression how : kAll) {
    const std::string whole = compressed(kText, how);
    for (size_t at = 0; at < whole.size(); ++at) {
      std::string flipped = whole;
      flipped[at] ^= 4;
      EXPECT_EQ(decompressed(flipped, how).value_or(kText), kText) << at;
    }
  }
}

TEST(Decompress, NeverUndoesTwoLayers) {
  const std::string gzip = compressed(kText, Compression::kGzip);
  EXPECT_EQ(decompressed(compressed(gzip, Compression::kGzip), Compression::kGzip).value(), gzip);
  EXPECT_EQ(decompressed(compressed(gzip, Compression::kXz), Compression::kXz).value(), gzip);

  const std::string twice = compressed(compressed(kText, Compression::kXz), Compression::kXz);
  EXPECT_EQ(decompressed(twice, Compression::kXz).error().code(), Code::kUnsupported);
}

TEST(Decompress, XzGetsNoDictionaryOfAGibibyte) {
  // The block's header follows the stream's 12 bytes. It has the LZMA2 filter, and ends with its CRC-32.
  std::string xz = compressed(kText, Compression::kXz);
  const size_t length = static_cast<size_t>(xz[12]) * 4;
  xz[xz.find("\x21\x01", 12) + 2] = 36;
  const uint32_t sum = ::lzma_crc32(reinterpret_cast<uint8_t*>(&xz[12]), length, 0);
  for (size_t i = 0; i < 4; ++i) xz[12 + length + i] = static_cast<char>(sum >> (8 * i));

  EXPECT_EQ(decompressed(xz, Compression::kXz).error().code(), Code::kExhausted);
}

}  // namespace
}  // namespace steppe::archive
