// What follows a rollout: machines that have missed it, and the rebalance.
#include <gmock/gmock.h>

#include <format>

#include "agent/os/rollout/leftovers.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using testing::HasSubstr;

class AfterRollout : public testing::Test {
 protected:
  void roll_out(const schema::RolloutSpec& spec = {}) {
    ASSERT_TRUE(rack_.publish(make_image({})).ok());
    ASSERT_TRUE(rack_.start(spec).ok());
    ASSERT_EQ(rack_.run_to_rest().rollout().status(), "complete");
  }

  RackMachine& join(const std::string& product = "usual") {
    RackMachine& machine =
        *rack_.machines.emplace_back(std::make_unique<RackMachine>(rack_, rack_.machines.size() + 1));
    machine.product = product;
    machine.power_on();
    return machine;
  }

  void turn_off(const std::string& setting) {
    schema::ClusterSettingsRequest request;
    (*request.mutable_values())[setting] = "off";
    ASSERT_TRUE(rack_.call<Method::kClusterSetSettings>(request).ok());
  }

  std::string health_after(Duration wait) {
    rack_.servers.loop.run_for(wait);
    const schema::ConditionListReply reply = rack_.call<Method::kConditionList>({}).value();
    std::string text;
    for (const schema::Condition& one : reply.conditions()) {
      if (one.kind().starts_with("machine-"))
        text += std::format("{}: {} {}", one.kind(), one.cause(), one.next_step());
    }
    return text;
  }

  size_t rollouts() { return rollout::stored_rollouts(rack_.snapshot()).size(); }

  // From now on, two of its three instances must run at all times.
  void run_service() {
    schema::Job job;
    job.set_id("web");
    schema::TaskGroup& group = *job.add_task_groups();
    group.set_name("all");
    group.set_count(3);
    schema::Task& task = *group.add_tasks();
    task.set_name("main");
    task.set_driver("mock");
    task.mutable_resources()->set_memory_mb(100);
    rack_.run_job(job, 3);
    rack_.watch = [this] { EXPECT_GE(rack_.running("web"), 2U); };
  }

  size_t nodes_in_use() const {
    std::set<std::string> nodes;
    for (const auto& [alloc, process] : rack_.ground.running()) nodes.insert(process.node);
    return nodes.size();
  }

  std::string rebalance_result() {
    schema::Rebalance latest;
    rack_.run_until([&](const auto&) {
      latest = rack_.call<Method::kRebalanceGet>({}).value().rebalance();
      return latest.status() != "planning" && latest.status() != "running";
    });
    return latest.status();
  }

  Rack rack_{1, 3};
};

TEST_F(AfterRollout, ALateMachineCatchesUpAndOneThatWasTakenBackStays) {
  schema::RolloutSpec spec;
  spec.add_hardware("usual");
  spec.set_bandwidth(500'000);
  roll_out(spec);
  const schema::Rollout first = rack_.status().rollout();

  RackMachine &late = join(), &unselected = join("odd");
  EXPECT_EQ(health_after(3min), "");
  EXPECT_EQ(late.runs.version, "2.0");
  EXPECT_EQ(unselected.runs.version, "1.0");
  EXPECT_EQ(rack_.status().rollout().catches_up_with(), first.id());
  EXPECT_EQ(rack_.status().rollout().spec().DebugString(), first.spec().DebugString());

  // `machine revert` does this.
  late.refused = {std::exchange(late.next, late.before).digest};
  late.power_off(cluster::End::kKilled, 5s);
  EXPECT_THAT(health_after(3min), HasSubstr("machine-taken-back: Machine client-4 runs 1.0"));
  EXPECT_THAT(rack_.call<Method::kRolloutCatchUp>({}).error().message(), HasSubstr("taken back"));
  EXPECT_EQ(rollouts(), 2);
}

TEST_F(AfterRollout, WithoutTheSettingHealthNamesTheCommand) {
  turn_off("catch-up");
  roll_out();
  const RackMachine& late = join();
  EXPECT_THAT(health_after(1min), HasSubstr("machine-behind: Machine client-4 runs 1.0, and is behind the rollout of "
                                            "2.0. Run `steppe rollout catch-up`"));

  schema::ImageChangeRequest image;
  image.set_image("2.0");
  ASSERT_TRUE(rack_.call<Method::kImageRemove>(image).ok());
  EXPECT_THAT(health_after(5s), HasSubstr("no longer published"));
  ASSERT_TRUE(rack_.publish(make_image({})).ok());

  schema::RolloutCatchUpRequest current;
  current.add_nodes("client-1");
  EXPECT_THAT(rack_.call<Method::kRolloutCatchUp>(current).error().message(), HasSubstr("no online machine"));
  ASSERT_TRUE(rack_.call<Method::kRolloutCatchUp>({}).ok());
  rack_.run_to_rest();
  EXPECT_EQ(late.runs.version, "2.0");
  EXPECT_EQ(health_after(5s), "");
}

TEST_F(AfterRollout, AFailedOrAbortedCatchUpIsNotRepeated) {
  roll_out();
  RackMachine& failing = join("odd");
  failing.trial = RackMachine::Trial::kFails;
  EXPECT_THAT(health_after(6min), HasSubstr("failed its trial"));

  failing.refused.clear();
  failing.follower->look_again();
  const RackMachine &same_hardware = join("odd"), &aborted = join();
  rack_.uplink.bytes_a_second = 10'000;
  ASSERT_TRUE(rack_.run_until([&](const auto&) { return rollouts() == 3; }));
  schema::RolloutChangeRequest abort;
  abort.set_rollout_id("latest");
  ASSERT_TRUE(rack_.call<Method::kRolloutAbort>(abort).ok());

  EXPECT_THAT(health_after(2min), HasSubstr("Also behind: client-5, client-6"));
  EXPECT_EQ(rollouts(), 3);
  EXPECT_EQ(failing.boots, 2);
  EXPECT_EQ(same_hardware.boots + aborted.boots, 2);
}

TEST_F(AfterRollout, ACatchUpWaitsForTheWindowAndKeepsItsImages) {
  ASSERT_TRUE(rack_.publish(make_image({.arm64 = true})).ok());
  schema::RolloutSpec spec;
  spec.set_window("*/5 * * * *");
  spec.set_window_duration(Duration(3min).count());
  roll_out(spec);

  ASSERT_TRUE(
      rack_.run_until([&](const auto&) { return Duration(rack_.servers.loop.wall().unix_ns) % 5min / 10s == 18; }));
  const RackMachine& late = join();
  EXPECT_THAT(health_after(80s), HasSubstr("in that rollout's window"));
  EXPECT_EQ(rollouts(), 1);
  const WallTime later = rack_.servers.loop.wall() + rollout::kUnusedImageKept;
  EXPECT_EQ(rollout::find_leftovers(rack_.snapshot(), later).rows.size(), 0);

  EXPECT_EQ(health_after(3min), "");
  EXPECT_EQ(late.runs.version, "2.0");
}

TEST_F(AfterRollout, ThreeInstancesAreOnThreeNodesAgain) {
  run_service();
  roll_out();
  EXPECT_EQ(rebalance_result(), "complete");
  EXPECT_EQ(nodes_in_use(), 3);
  EXPECT_EQ(rack_.call<Method::kRebalanceStart>({}).value().rebalance().moves_size(), 0);
}

TEST_F(AfterRollout, ARebalanceOnRequestOutlivesItsLeader) {
  schema::RolloutSpec spec;
  spec.set_rebalance(false);
  run_service();
  roll_out(spec);
  EXPECT_EQ(rebalance_result(), "");
  EXPECT_LT(nodes_in_use(), 3);

  ASSERT_TRUE(rack_.call<Method::kRebalanceStart>({}).ok());
  EXPECT_EQ(rack_.call<Method::kRebalanceStart>({}).error().http_status(), 409);
  rack_.servers.wait_for_leader()->end(cluster::End::kKilled);
  EXPECT_EQ(rebalance_result(), "complete");
  EXPECT_EQ(nodes_in_use(), 3);
}

}  // namespace
}  // namespace steppe::rollout_sim
