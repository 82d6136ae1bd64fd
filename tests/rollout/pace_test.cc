#include <gmock/gmock.h>

#include "tests/rollout/test_rack.h"
#include "tests/rollout/timed_run.h"

namespace steppe::rollout_sim::pace_test {

using namespace std::chrono_literals;
using endpoint::Method;
using testing::HasSubstr;

int64_t in_state(const schema::RolloutReply& reply, const std::string& state) {
  return std::ranges::count(reply.nodes(), state, &schema::RolloutNode::state);
}

TEST(RolloutPace, GrowsToATenthAndThePlanKnowsHowLongThatTakes) {
  const TimedResult result = run_timed({.machines = 1000});
  EXPECT_EQ(result.reached, 1000);
  EXPECT_EQ(result.most_at_once, 100);
  EXPECT_NEAR(static_cast<double>(result.expected.count()) / static_cast<double>(result.took.count()), 1, 0.2);
}

TEST(RolloutPace, StaysInASmallClusterAndWhereItIsGiven) {
  EXPECT_EQ(run_timed({.machines = 19}).most_at_once, 1);
  EXPECT_EQ(run_timed({.machines = 40, .max_unavailable = "1"}).most_at_once, 1);
}

TEST(RolloutPace, AnImageThatFailsWithinTenMinutesReachesNoMoreThanOneAtATime) {
  for (Duration after = 2min; after <= 10min; after += 1min) {
    const TimedResult growing = run_timed({.crashes_after = after});
    EXPECT_EQ(growing.most_at_once, 1);
    EXPECT_EQ(growing.reached, run_timed({.max_unavailable = "1", .crashes_after = after}).reached);
    EXPECT_LT(growing.reached, 10);
  }
}

TEST(RolloutPace, TheNextMachineWritesItsSlotWhileItWorks) {
  Rack rack(2);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(rack.start().ok());
  ASSERT_TRUE(rack.run_until([](const auto& now) { return in_state(now, "trial") == 1; }));

  const RackMachine& next = *rack.machines[1];
  EXPECT_NE(next.written_ahead, "");
  EXPECT_FALSE(next.was_proven);
  EXPECT_EQ(next.next.version, "1.0");
  EXPECT_EQ(held_by(rack, 1), "eligible");
  EXPECT_EQ(rack.machines[2]->received, 0U);
}

TEST(RolloutPace, AMachineThatFallsSilentAfterItsTurnIsAFailure) {
  Rack rack(3);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(rack.start().ok());
  ASSERT_TRUE(rack.run_until([](const auto& now) { return in_state(now, "done") == 1; }));

  rack.machines[0]->power_off(cluster::End::kPowerCut, 1h);
  const schema::Rollout rollout = rack.run_to_rest().rollout();
  EXPECT_EQ(rollout.nodes().at("pending"), 3);
  EXPECT_EQ(rollout.status(), "paused");
  EXPECT_THAT(rollout.status_description(), HasSubstr("it has fallen silent since its update"));
}

TEST(RolloutPlan, NamesEveryNodeAndRefusesAnUnknownPool) {
  Rack rack(4);
  rack.machines[0]->product = "other";
  rack.machines[0]->follower->look_again();
  ASSERT_TRUE(rack.publish(make_image({})).ok());

  schema::RolloutStartRequest request;
  request.mutable_spec()->set_image("2.0");
  request.mutable_spec()->add_hardware("*usual*");
  const schema::RolloutPlanReply plan = rack.call<Method::kRolloutPlan>(request).value();
  EXPECT_EQ(plan.batches_size(), 4);
  EXPECT_EQ(plan.not_selected_size(), 1);
  EXPECT_EQ(Duration(plan.rollout().time_left()), 11min);

  request.mutable_spec()->add_node_pools("default");
  request.mutable_spec()->add_node_pools("egde");
  EXPECT_THAT(rack.call<Method::kRolloutPlan>(request).error().message(), HasSubstr("no node has the pool \"egde\""));
  EXPECT_FALSE(rack.call<Method::kRolloutStart>(request).ok());
}

TEST(RolloutPlan, IsTheSameEachTimeAndNamesTheJobsThatDoNotMove) {
  Rack rack(5, 3);
  rack.run_job(job_of("every", "system", 0), 3);
  ASSERT_TRUE(rack.publish(make_image({})).ok());

  schema::RolloutStartRequest request;
  request.mutable_spec()->set_image("2.0");
  for (int time = 0; time < 100; ++time) {
    const auto plan = rack.call<Method::kRolloutPlan>(request);
    ASSERT_TRUE(plan.ok()) << plan.error().message();
    ASSERT_EQ(plan->batches_size(), 3);
    ASSERT_THAT(plan->warnings(), testing::ElementsAre(HasSubstr("while it reboots: every")));
    rack.servers.loop.run_for(73ms);
  }
}

}  // namespace steppe::rollout_sim::pace_test
