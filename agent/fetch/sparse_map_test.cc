#include "agent/fetch/sparse_map.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::client {
namespace {

TEST(SparseMap, Version1IsReadFromTheContent) {
  SparseMap map;
  ASSERT_TRUE(map.add_record("major", "1").ok() && map.add_record("realsize", "2000").ok());
  ASSERT_TRUE(map.add_block("2\n0\n5\n10").ok());
  EXPECT_TRUE(map.needs_block());

  ASSERT_TRUE(map.add_block("24\n7\npadding").ok());
  EXPECT_FALSE(map.needs_block());
  EXPECT_EQ(map.extents(12).value().at(1).offset, 1024U);
  EXPECT_EQ(map.extents(13).error().code(), Code::kCorrupt);
}

TEST(SparseMap, ExtentsThatAreTakenAscendWithinTheFile) {
  const char* numbers[] = {"0", "1", "2", "4", "7", "18446744073709551615"};
  SeededRng rng(40);
  int taken = 0;
  for (int round = 0; round < 20'000; ++round) {
    SparseMap map;
    ASSERT_TRUE(map.add_record("size", "8").ok());
    for (uint64_t n = 1 + rng.below(6); n > 0; --n) ASSERT_TRUE(map.add_record("map", numbers[rng.below(6)]).ok());
    const auto extents = map.extents(rng.below(5));
    if (!extents.ok()) continue;

    ++taken;
    uint64_t end = 0;
    for (const auto& [offset, size] : *extents) {
      ASSERT_TRUE(offset >= end && offset <= 8 && size <= 8 - offset);
      end = offset + size;
    }
  }
  EXPECT_GT(taken, 100);
}

}  // namespace
}  // namespace steppe::client
