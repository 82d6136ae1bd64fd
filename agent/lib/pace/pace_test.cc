#include "agent/lib/pace/pace.h"

#include <gtest/gtest.h>

namespace steppe::pace {
namespace {

using namespace std::chrono_literals;

class Paces : public testing::Test {
 protected:
  void pass(Delay kind, Duration took, int times = 1) {
    for (int i = 0; i < times; ++i) {
      now = now + took;
      pace.note(kind, took, now);
    }
  }

  Pace pace;
  MonoTime now;
};

TEST_F(Paces, QuickHardwareKeepsTheUsualTimeouts) {
  pass(Delay::kSync, 250ms, 100);
  EXPECT_EQ(pace.extend(4s, now), 4s);
}

TEST_F(Paces, OnePauseCountsOnceAndLittle) {
  pass(Delay::kLateness, 1h);
  for (int i = 0; i < 100; ++i) pace.note(Delay::kRoundTrip, 1h, now + i * 1ms);
  EXPECT_EQ(pace.margin(now), 1s);
  EXPECT_EQ(pace.margin(now + 30s), 0s);
}

TEST_F(Paces, RepeatedDelaysCountInFullUpToALimitAndAreForgotten) {
  pass(Delay::kSync, 1200ms, 2);
  EXPECT_EQ(pace.margin(now), 3800ms);

  pass(Delay::kLateness, 20s, 10);
  EXPECT_EQ(pace.margin(now), 31s);
  EXPECT_EQ(pace.margin(now + 150s), 0s);
}

TEST_F(Paces, APeersPaceCountsAndIsNotPassedOn) {
  pace.note_peer(1h, now);
  EXPECT_EQ(pace.margin(now), 31s);
  EXPECT_EQ(pace.measured(now), 0s);
}

TEST_F(Paces, TheConfiguredMarginIsAFloor) {
  pace.set_min_margin(4s);
  pass(Delay::kSync, 1s, 5);
  EXPECT_EQ(pace.margin(now), 4s);

  pass(Delay::kSync, 2s);
  EXPECT_EQ(pace.margin(now), 7s);
}

TEST_F(Paces, ReadingsAreWhatWasMeasured) {
  pass(Delay::kSync, 12s);
  pass(Delay::kLateness, 900ms);
  EXPECT_EQ(pace.readings(now).sync, 12s);
  EXPECT_EQ(pace.readings(now).lateness, 0s);
  EXPECT_EQ(pace.readings(now + kReadingLasts).sync, 0s);
}

}  // namespace
}  // namespace steppe::pace
