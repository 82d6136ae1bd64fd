#include "agent/lib/chunks/chunks.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::chunks {
namespace {

Read reader_of(const std::string& file) {
  return [&file](uint64_t offset, size_t size) {
    return Result<std::string>(file.substr(std::min(offset, file.size()), size));
  };
}

std::string random_bytes(Rng& rng, size_t size) {
  std::string out(size, '\0');
  for (char& byte : out) byte = static_cast<char>(rng.below(256));
  return out;
}

// Goes through the protocol, and returns the size of the upload.
size_t bytes_sent(const std::string& base, const std::string& wanted) {
  const std::vector<Chunk> own = cut(reader_of(wanted), wanted.size(), wanted.size()).value();
  const Assembly assembly(parse_list(list_bytes(own)).value(),
                          cut(reader_of(base), base.size(), wanted.size()).value());

  std::string upload, result;
  for (const Chunk& lacking : assembly.lacking()) {
    const Chunk& chunk = *std::ranges::find(own, lacking.digest, &Chunk::digest);
    upload += wanted.substr(chunk.offset, chunk.size);
  }
  while (result.size() < wanted.size())
    result += assembly.read(result.size(), 100'000, reader_of(base), reader_of(upload)).value();
  EXPECT_TRUE(result == wanted);
  return upload.size();
}

TEST(Chunks, AnEditSendsLittle) {
  SeededRng rng(1);
  const std::string base = random_bytes(rng, 5 << 20);
  EXPECT_EQ(bytes_sent(base, base), 0U);

  for (int round = 0; round < 10; ++round) {
    std::string edited = base;
    edited.replace(rng.below(base.size()), rng.below(5000), random_bytes(rng, rng.below(5000)));
    EXPECT_LT(bytes_sent(base, edited), 400'000U);
  }
}

TEST(Chunks, ARepeatedChunkIsSentOnce) {
  EXPECT_LE(bytes_sent("", std::string(3 << 20, '\0')), 128U << 10);
  EXPECT_EQ(bytes_sent("a", "b"), 1U);
}

TEST(Chunks, BadListsAndShortUploadsAreRefused) {
  EXPECT_FALSE(parse_list("").ok());
  EXPECT_FALSE(parse_list("short").ok());
  EXPECT_FALSE(parse_list(std::string(36, '\0')).ok());
  EXPECT_FALSE(parse_list(std::string(36, '\xff')).ok());

  const std::string file = "hello", nothing;
  const Assembly assembly(cut(reader_of(file), 5, 5).value(), {});
  EXPECT_FALSE(assembly.read(0, 5, reader_of(nothing), reader_of(nothing)).ok());
}

}  // namespace
}  // namespace steppe::chunks
