#include "agent/monitoring/conditions/election_history.h"

#include <gtest/gtest.h>

namespace steppe::conditions {
namespace {

using namespace std::chrono_literals;

bool is_unstable(const ElectionHistory& history, Duration uptime) {
  Findings out;
  history.examine(MonoTime() + uptime, out);
  return out.found.contains(out.id_of(kLeaderUnstable, ""));
}

TEST(ElectionHistory, SixElectionsInTenMinutesAreReported) {
  ElectionHistory history;
  for (int minute = 0; minute < 6; ++minute) history.note_leader(40 + minute, MonoTime() + minute * 1min);
  EXPECT_FALSE(is_unstable(history, 6min));

  history.note_leader(46, MonoTime() + 6min);
  EXPECT_TRUE(is_unstable(history, 6min));
  EXPECT_FALSE(is_unstable(history, 12min));

  history.note_leader(47, MonoTime() + 12min);
  EXPECT_TRUE(is_unstable(history, 12min));
}

TEST(ElectionHistory, ATermCountsOnce) {
  ElectionHistory history;
  history.note_leader(1, MonoTime());
  for (int second = 0; second < 10; ++second) history.note_leader(90, MonoTime() + second * 1s);
  EXPECT_FALSE(is_unstable(history, 1min));
}

}  // namespace
}  // namespace steppe::conditions
