#include <gmock/gmock.h>

#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;

TEST(MeteredUplink, HoldsOnlyItsOwnMachineUntilAnotherIsInUse) {
  for (const bool edge : {false, true}) {
    Rack rack(1);
    RackMachine& metered = *rack.machines[0];
    metered.node.edge = edge;
    metered.metered = true;
    metered.power_off(cluster::End::kKilled, 5s);
    rack.servers.loop.run_for(1min);
    ASSERT_TRUE(rack.publish(make_image({})).ok());

    ASSERT_TRUE(rack.start().ok());
    ASSERT_TRUE(rack.run_until([](const auto& now) { return now.rollout().awaits_edge(); }));
    rack.servers.loop.run_for(40min);
    EXPECT_EQ(rack.status().rollout().status(), "running");
    EXPECT_EQ(rack.status().rollout().nodes().at("done"), 4);
    EXPECT_THAT(rack.status().DebugString(), testing::HasSubstr("waits for an uplink that is not metered"));
    EXPECT_EQ(metered.received, 0U);
    EXPECT_EQ(held_by(rack, 0), "eligible");

    metered.metered = false;
    metered.follower->look_again();
    EXPECT_EQ(rack.run_to_rest().rollout().status_description(), "5 done");
  }
}

TEST(MeteredUplink, IsUsedWhereTheRolloutSaysSo) {
  Rack rack(2);
  for (const auto& machine : rack.machines) machine->metered = true;
  ASSERT_TRUE(rack.publish(make_image({})).ok());

  schema::RolloutSpec spec;
  spec.set_metered(true);
  ASSERT_TRUE(rack.start(spec).ok());
  EXPECT_EQ(rack.run_to_rest().rollout().status_description(), "5 done");
}

}  // namespace
}  // namespace steppe::rollout_sim
