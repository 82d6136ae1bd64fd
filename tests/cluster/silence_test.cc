// Nodes of three servers: how they are called, and what the leader does when they fall silent.
#include <gtest/gtest.h>

#include <algorithm>
#include <format>

#include "agent/server/core/core.h"
#include "tests/cluster/nodes.h"
#include "tests/cluster/users.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using state::NodeStatus;

class Silence : public testing::Test {
 protected:
  void begin(size_t count) {
    servers.start_all({});
    ASSERT_NE(servers.wait_for_leader(), nullptr);
    for (size_t i = 1; i <= count; ++i) {
      nodes.push_back(std::make_unique<SimNode>(servers.loop, servers.rng, servers.network, ground,
                                                std::format("10.0.1.{}", i), Mutant::kNone));
      nodes.back()->tasks_fail = false;
      nodes.back()->boot(servers.addresses(), false);
    }
    servers.loop.run_for(10s);
    ASSERT_EQ(with_status(NodeStatus::kReady), count);
  }
  SimServer& leader() { return *servers.wait_for_leader(); }
  size_t suspected() { return leader().replica().core().suspects.nodes()->size(); }
  size_t with_status(NodeStatus status) {
    const state::Snapshot now = leader().replica().snapshot();
    return std::ranges::count_if(nodes, [&](const auto& node) {
      const auto row = now.node(*NodeId::parse(node->node_id()));
      return row && row->status() == status;
    });
  }
  void cut(size_t node) {
    for (const std::string& server : servers.addresses()) servers.network.cut_both(nodes[node]->ip(), server);
  }

  SimServers servers{21, 3};
  Ground ground;
  std::vector<std::unique_ptr<SimNode>> nodes;
};

TEST_F(Silence, TheDeadAreSuspectedLongBeforeTheyAreDownAndLossIsNoDeath) {
  begin(30);
  servers.network.weather.loss_per_million = 10'000;
  const server::Suspects& suspects = leader().replica().core().suspects;
  EXPECT_FALSE(servers.run_until([&] { return !suspects.nodes()->empty(); }, 3min));
  for (size_t i = 0; i < 6; ++i) nodes[i]->end(End::kPowerCut);
  servers.loop.run_for(5s);
  EXPECT_EQ(suspected(), 6U);
  EXPECT_EQ(with_status(NodeStatus::kDown), 0U);
  servers.loop.run_for(30s);
  EXPECT_EQ(with_status(NodeStatus::kDown), 6U);
  EXPECT_EQ(suspected(), 0U);
}

TEST_F(Silence, WhatWaitsForASuspectIsPlacedWhenItIsHeardAgain) {
  begin(1);
  cut(0);
  servers.loop.run_for(5s);
  schema::JobRegisterRequest request;
  *request.mutable_job() = simulated_job("single", 0);
  ASSERT_TRUE(leader().call<Method::kJobRegister>(request).ok());
  servers.loop.run_for(1s);
  EXPECT_TRUE(leader().replica().snapshot().allocs_by_node(*NodeId::parse(nodes[0]->node_id())).empty());
  servers.network.heal();
  EXPECT_TRUE(servers.run_until([&] { return ground.running().size() == 1; }, 3s));
}

TEST_F(Silence, TheNodesOfADeadServerMoveBeforeTheyAreDown) {
  begin(12);
  SimServer& follower = servers[&leader() == &servers[0] ? 1 : 0];
  for (const auto& node : nodes) servers.network.cut_both(node->ip(), follower.ip());
  follower.cut_power();
  for (int i = 0; i < 60; ++i) {
    servers.loop.run_for(1s);
    ASSERT_EQ(with_status(NodeStatus::kReady), 12U) << i;
  }
  EXPECT_EQ(suspected(), 0U);
}

TEST_F(Silence, ASiteGetsTimeToComeBackAndThenGoesDownOneByOne) {
  begin(14);
  for (const bool comes_back : {true, false}) {
    for (size_t i = 0; i < 12; ++i) cut(i);
    servers.loop.run_for(90s);
    EXPECT_EQ(suspected(), 12U);
    EXPECT_EQ(with_status(NodeStatus::kReady), 14U);
    if (comes_back) servers.network.heal();
    size_t down = 0;
    for (int i = 0; i < 600; ++i) {
      servers.loop.run_for(100ms);
      const size_t before = std::exchange(down, with_status(NodeStatus::kDown));
      ASSERT_LE(down, before + 2);
    }
    EXPECT_EQ(down, comes_back ? 0U : 12U);
  }
}

TEST_F(Silence, ANodeIsCalledOverItsOneConnectionAlsoAfterAPauseAndARestart) {
  begin(1);
  schema::ClientStatsRequest request;
  request.set_node_id(nodes[0]->node_id());
  for (int round = 0; round < 3; ++round) {
    size_t connections = 0;
    for (size_t i = 0; i < 3; ++i) {
      // This node has no methods, and is the one to say so.
      EXPECT_EQ(servers[i].call<Method::kClientStatsStats>(request).error().http_status(), 501) << round;
      connections += servers[i].program()->conn_pool->incoming();
    }
    EXPECT_EQ(connections, 3U * 2 + 1);
    if (round == 1) {
      nodes[0]->end(End::kPowerCut);
      nodes[0]->boot(servers.addresses(), false);
    }
    servers.loop.run_for(round == 0 ? 150s : 2s);
  }
}

}  // namespace
}  // namespace steppe::cluster
