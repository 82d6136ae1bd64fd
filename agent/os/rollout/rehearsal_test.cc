#include "agent/os/rollout/rehearsal.h"

#include <gmock/gmock.h>

#include "agent/model/edge.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/test_cluster.h"
#include "agent/state/floor/node_floor.h"
#include "init/base/version.h"

namespace steppe::rollout {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using testing::UnorderedElementsAre;

// The node has reported no homes, so only the jobs say where data is. Another node has room for all of them.
class TurnBelowTheFloor : public testing::Test {
 protected:
  TurnBelowTheFloor() {
    cluster_.make_keys();
    change_node([](schema::Node& node) { (*node.mutable_host_volumes())["pg"].set_name("pg"); });
    schema::Job sticky = server::test_job("sticky"), volume = server::test_job("volume");
    sticky.mutable_task_groups(0)->mutable_ephemeral_disk()->set_migrate(true);

    schema::TaskGroup& group = *volume.mutable_task_groups(0);
    (*group.mutable_volumes())["v"].set_type("host");
    (*group.mutable_volumes())["v"].set_source("pg");
    schema::VolumeMount& mount = *group.mutable_tasks(0)->add_volume_mounts();
    mount.set_volume("v");
    mount.set_destination("/pg");

    for (const schema::Job& job : {sticky, volume, server::test_job("plain"), server::test_job("agent", 1, "system")})
      cluster_.call<Method::kJobRegister>(server::registration(job));
    cluster_.settle();
    cluster_.obey(id_.text());

    other_ = cluster_.add_node("other");
    schema::NodeRegisterRequest other;
    *other.mutable_node() = cluster_.snapshot().node(*NodeId::parse(other_))->decode();
    (*other.mutable_node()->mutable_host_volumes())["pg"].set_name("pg");
    cluster_.call<Method::kNodeRegister>(other);
    cluster_.settle();
  }

  void change_node(const std::function<void(schema::Node&)>& change) {
    schema::NodeRegisterRequest request;
    *request.mutable_node() = cluster_.snapshot().node(id_)->decode();
    change(*request.mutable_node());
    cluster_.call<Method::kNodeRegister>(request);
    cluster_.settle();
  }

  void set_version(std::string_view version) {
    change_node([&](schema::Node& node) { (*node.mutable_attributes())[state::kAgentVersionAttribute] = version; });
  }

  // As the conductor does it.
  io::Task<void> drain() {
    Rehearsal rehearsal(cluster_.loop, cluster_.server->store(), {.now = cluster_.loop.wall()});
    const Result<std::vector<AllocId>> staying = co_await rehearsal.staying(id_);
    const auto held = co_await server::hold_node(cluster_.server->core(), id_, "rollout", {}, staying.value());
    EXPECT_TRUE(held.ok());
  }

  // Returns the jobs that the node's turn leaves on it.
  std::vector<std::string> take_turn() {
    cluster_.run(drain());
    for (int second = 0; second < 5; ++second) {
      cluster_.run_for(1s);
      for (const std::string& node : {id_.text(), other_}) cluster_.obey(node);
    }

    const state::Snapshot snapshot = cluster_.snapshot();
    EXPECT_FALSE(snapshot.node(id_)->draining());
    std::vector<std::string> jobs;
    for (const state::AllocView& alloc : snapshot.allocs_by_node(id_)) {
      if (!alloc.terminal()) jobs.emplace_back(alloc.job_id());
    }
    return jobs;
  }

  server::TestCluster cluster_;
  const NodeId id_ = *NodeId::parse(cluster_.add_node());
  std::string other_;
};

TEST_F(TurnBelowTheFloor, WhatMayHaveDataStays) {
  set_version("0.1.0");
  EXPECT_THAT(take_turn(), UnorderedElementsAre("sticky", "volume", "agent"));
  EXPECT_EQ(cluster_.allocs("plain").size(), 2U);
}

TEST_F(TurnBelowTheFloor, AllStaysOnAnEdgeDevice) {
  set_version("0.1.0");
  change_node([](schema::Node& node) { model::describe_edge({.enabled = true, .ping_interval = 40s}, node); });
  EXPECT_THAT(take_turn(), UnorderedElementsAre("sticky", "volume", "plain", "agent"));
}

TEST_F(TurnBelowTheFloor, ACurrentNodeIsTakenAtItsWord) {
  set_version(kReleaseVersion);
  EXPECT_THAT(take_turn(), testing::Not(testing::Contains("sticky")));
}

}  // namespace
}  // namespace steppe::rollout
