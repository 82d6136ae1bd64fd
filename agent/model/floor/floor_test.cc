#include "agent/model/floor/floor.h"

#include <gtest/gtest.h>

#include "init/base/version.h"

namespace steppe::model {
namespace {

TEST(Floor, OnlyAReleaseBeforeThePreviousOneIsBelowIt) {
  for (const char* old : {"0.1.0", "0.2.0", "0.2.0+g1a2b3c4d", "0.2.10"}) EXPECT_TRUE(is_below_floor(old)) << old;

  const std::string previous(kPreviousRelease);
  for (const std::string& version : {previous, previous + "+g1a2b3c4d", std::string(kReleaseVersion)})
    EXPECT_FALSE(is_below_floor(version)) << version;
  for (const char* other : {"0.100.0", "", "simulated"}) EXPECT_FALSE(is_below_floor(other)) << other;
}

}  // namespace
}  // namespace steppe::model
