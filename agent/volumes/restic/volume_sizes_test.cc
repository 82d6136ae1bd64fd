#include "agent/volumes/restic/volume_sizes.h"

#include <gtest/gtest.h>

namespace steppe::restic {
namespace {

TEST(VolumeSizes, FilesCountTowardsTheirVolume) {
  VolumeSizes sizes;
  for (const char* line :
       {R"({"paths":["/moment"]})", R"({"type":"dir","path":"/empty"})", R"({"type":"file","path":"/db/a","size":3})",
        R"({"type":"file","path":"/db/b/c","size":4})", R"({"type":"file","path":"/dump","size":5000000000})"})
    EXPECT_TRUE(add_listed_file(line, sizes).ok());
  EXPECT_EQ(sizes, (VolumeSizes{{"/db", 7}, {"/dump", 5'000'000'000}}));
  EXPECT_FALSE(add_listed_file("{", sizes).ok());
}

TEST(VolumeSizes, EachVolumeIsJudgedAlone) {
  const VolumeSizes before{{"/large", 1'000'000}, {"/small", 100}, {"/empty", 0}};
  EXPECT_FALSE(has_shrunk(before, {{"/large", 500'000}, {"/small", 1}}));
  EXPECT_TRUE(has_shrunk(before, {{"/large", 499'999}, {"/small", 1'000'000}}));
  EXPECT_TRUE(has_shrunk(before, {{"/large", 2'000'000}}));
}

}  // namespace
}  // namespace steppe::restic
