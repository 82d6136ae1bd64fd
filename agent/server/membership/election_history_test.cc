#include "agent/server/membership/election_history.h"

#include <gtest/gtest.h>

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

TEST(ElectionHistory, SixElectionsInTenMinutesAreTooMany) {
  ElectionHistory history;
  for (int minute = 0; minute < 6; ++minute) history.note_leader(40 + minute, MonoTime() + minute * 1min);
  EXPECT_FALSE(history.is_unstable(MonoTime() + 6min));

  history.note_leader(46, MonoTime() + 6min);
  EXPECT_TRUE(history.is_unstable(MonoTime() + 6min));
  EXPECT_FALSE(history.is_unstable(MonoTime() + 12min));

  history.note_leader(47, MonoTime() + 12min);
  EXPECT_TRUE(history.is_unstable(MonoTime() + 12min));
}

TEST(ElectionHistory, ATermCountsOnce) {
  ElectionHistory history;
  history.note_leader(1, MonoTime());
  for (int second = 0; second < 10; ++second) history.note_leader(90, MonoTime() + second * 1s);
  EXPECT_FALSE(history.is_unstable(MonoTime() + 1min));
}

}  // namespace
}  // namespace steppe::server
