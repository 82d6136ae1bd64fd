#include "agent/machine/config_witness.h"

#include <gtest/gtest.h>

#include "agent/machine/cluster_clock.h"

namespace steppe::machine_api {
namespace {

using namespace std::chrono_literals;

TEST(TrialFor, asks_of_a_change_what_it_could_break) {
  const machine::ConfigTrial reached{.needs_network = true};
  EXPECT_EQ(*trial_for(reached, {.live = {"network"}}, "1m"),
            (machine::ConfigTrial{.limit = 1min, .running = true, .needs_network = true}));
  EXPECT_EQ(*trial_for(reached, {.need_reboot = {"agent"}}, ""), machine::ConfigTrial{.needs_reboot = true});
  EXPECT_EQ(*trial_for(reached, {.live = {"keys"}}, ""), machine::ConfigTrial{});
  for (const char* deadline : {"1s", "1h", "soon"}) EXPECT_FALSE(trial_for(reached, {}, deadline).ok());
}

TEST(ClusterClock, follows_a_leader_that_is_ahead_or_kept) {
  EXPECT_TRUE(follows({900h, 1ms, false}));
  EXPECT_TRUE(follows({-900h, 1ms, true}));
  EXPECT_TRUE(follows({-5s, 1ms, false}));
  EXPECT_FALSE(follows({-900h, 1ms, false}));
  EXPECT_FALSE(follows({2s, 3s, true}));
}

}  // namespace
}  // namespace steppe::machine_api
