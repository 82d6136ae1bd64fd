#include "agent/client/context/tick.h"

#include <gtest/gtest.h>

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

TEST(Tick, DutiesThatBeganApartMeetAndNoneWaitsLongerThanItsPeriod) {
  EXPECT_EQ(next_tick(MonoTime{} + 16s, 5s), MonoTime{} + 20s);
  EXPECT_EQ(next_tick(MonoTime{} + 11s, 10s), MonoTime{} + 20s);
  EXPECT_EQ(next_tick(MonoTime{} + 20s, 10s), MonoTime{} + 30s);
  EXPECT_EQ(next_tick(MonoTime{} + 20s, 0s), MonoTime{} + 20s);
}

}  // namespace
}  // namespace steppe::client
