#include "agent/cluster/connections/idle_timeout.h"

#include <gtest/gtest.h>

namespace steppe::connections {
namespace {

using namespace std::chrono_literals;

class IdleTimeoutTest : public testing::Test {
 protected:
  // A proxy closes the connection after `idle`. The connection has survived a pause of `survived` before.
  void close_after(Duration idle, Duration survived = 1s, Duration outage = 1s) {
    Pauses pauses(now_);
    pauses.note_received(now_ = now_ + survived);
    pauses.note_end(now_ = now_ + idle);
    reconnect(pauses, outage);
  }
  // A NAT has forgotten it, so what is sent after `idle` gets no answer.
  void forget_within(Duration idle) {
    Pauses pauses(now_);
    pauses.note_sent(now_ = now_ + idle);
    pauses.note_sent(now_ = now_ + 1min);  // it gives the connection up
    reconnect(pauses, 1s);
  }
  void reconnect(const Pauses& pauses, Duration outage) {
    timeout_.note_ended(pauses, now_);
    timeout_.note_connected(now_ = now_ + outage);
  }

  MonoTime now_;
  IdleTimeout timeout_;
};

TEST_F(IdleTimeoutTest, TwoClosesAfterTheSamePauseAreATimeoutForADay) {
  close_after(61s);
  EXPECT_EQ(timeout_.ping_interval(), 0s);
  close_after(60s);
  EXPECT_EQ(timeout_.ping_interval(), 51s);

  close_after(20s, 51s);
  EXPECT_EQ(timeout_.ping_interval(), 51s);
  close_after(20s, 25h);
  EXPECT_EQ(timeout_.ping_interval(), 0s);
}

TEST_F(IdleTimeoutTest, ASilentNatIsFoundByHalving) {
  for (const Duration pause : {120s, 120s, 60s, 60s, 30s, 30s}) forget_within(pause);
  EXPECT_EQ(timeout_.ping_interval(), 15s);
}

TEST_F(IdleTimeoutTest, OutagesAndRestartsAreNoTimeout) {
  for (int round = 0; round < 3; ++round) close_after(60s, 120s);
  for (int round = 0; round < 3; ++round) close_after(60s, 1s, 10min);
  for (int round = 0; round < 3; ++round) close_after(2s);
  for (const Duration idle : {10s, 60s, 20s, 100s}) close_after(idle);
  EXPECT_EQ(timeout_.ping_interval(), 0s);
}

}  // namespace
}  // namespace steppe::connections
