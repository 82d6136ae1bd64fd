#include "agent/raft/timing.h"

#include <gtest/gtest.h>

namespace steppe::raft {
namespace {

using namespace std::chrono_literals;

struct TimedMember {
  pace::Pace pace;
  Timing timing{pace, 1s};
};

TEST(Timing, BacksOffAfterFailedElectionsAndComesBack) {
  TimedMember member;
  const auto counted_of_100 = [&](MonoTime now) {
    int count = 0;
    for (int tick = 0; tick < 100; ++tick) count += member.timing.tick_counts(now) ? 1 : 0;
    return count;
  };
  const MonoTime start;
  EXPECT_EQ(counted_of_100(start), 100);
  EXPECT_FALSE(member.timing.take_probe(start));

  member.timing.back_off(start);
  member.timing.back_off(start);
  EXPECT_EQ(counted_of_100(start), 25);
  EXPECT_TRUE(member.timing.take_probe(start));

  EXPECT_EQ(counted_of_100(start + 1min), 100);
  EXPECT_FALSE(member.timing.take_probe(start + 1min));
}

TEST(Timing, AProbeCarriesThePaceAndMeasuresARoundTrip) {
  TimedMember slow, quick;
  const MonoTime now = MonoTime() + 1h;
  slow.pace.note(pace::Delay::kSync, 3s, now);
  const std::string probe = slow.timing.take_probe(now).value();

  EXPECT_FALSE(quick.timing.receive(1, probe.substr(0, probe.size() - 1), now));
  EXPECT_EQ(quick.timing.election_timeout(now), 1s);

  const std::string answer = quick.timing.receive(1, probe, now).value();
  EXPECT_EQ(quick.timing.election_timeout(now), 2s);
  EXPECT_EQ(quick.timing.readings_of(1, now).sync, 3s);
  EXPECT_EQ(quick.timing.readings_of(1, now + 1min).sync, 0s);

  EXPECT_FALSE(slow.timing.receive(2, answer, now + 1s));
  EXPECT_EQ(slow.timing.election_timeout(now + 1s), 4s);
}

}  // namespace
}  // namespace steppe::raft
