#include "agent/client/fingerprint/disk_offer.h"

#include <gtest/gtest.h>

namespace steppe::client {
namespace {

MonoTime at_minute(int minute) { return MonoTime() + std::chrono::minutes(minute); }

TEST(DiskOffer, RisesWhenSpaceIsFreed) {
  DiskOffer offer(0);
  EXPECT_TRUE(offer.follow({.usable_mb = 2000}, at_minute(0)));
  EXPECT_FALSE(offer.follow({.usable_mb = 4000}, at_minute(0)));
  EXPECT_TRUE(offer.follow({.usable_mb = 4000}, at_minute(1)));
  EXPECT_EQ(offer.offered_mb(), 4000);
}

TEST(DiskOffer, IgnoresSmallAndPassingChanges) {
  DiskOffer offer(10'000);
  for (int minute = 0; minute < 600; ++minute)
    EXPECT_FALSE(offer.follow({.usable_mb = minute % 20 < 9 ? 1000 : 10'300 - minute}, at_minute(minute)));
}

TEST(DiskOffer, FallsLateAndNeverBelowWhatIsPromised) {
  DiskOffer offer(10'000);
  for (int minute = 0; minute < 60; ++minute)
    EXPECT_EQ(offer.follow({.usable_mb = 0, .promised_mb = 900}, at_minute(minute)), minute == 10);
  EXPECT_EQ(offer.offered_mb(), 900);

  EXPECT_TRUE(offer.follow({.usable_mb = 0, .promised_mb = 910}, at_minute(60)));
  EXPECT_EQ(offer.offered_mb(), 910);
}

}  // namespace
}  // namespace steppe::client
