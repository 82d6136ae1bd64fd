// System and sysbatch jobs, from their registration to the end of their deployment.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;

class SystemJobs : public testing::Test {
 protected:
  void add_nodes(int count) {
    for (int i = 0; i < count; ++i) nodes_.push_back(cluster_.add_node());
  }

  void pass(int seconds = 1) {
    for (int i = 0; i < seconds; ++i) {
      for (const std::string& node : nodes_) cluster_.heartbeat(node);
      cluster_.run_for(std::chrono::seconds(1));
    }
  }

  void submit() {
    cluster_.call<Method::kJobRegister>(registration(job_));
    pass();
  }

  // The clients do as they are told until nothing new comes.
  void run_clients() {
    for (size_t round = 0; round <= nodes_.size(); ++round) {
      for (const schema::Allocation& alloc : cluster_.allocs("all")) {
        if (alloc.client_status() == "pending") cluster_.report(alloc.node_id(), alloc.id(), "running", true);
      }
      for (const std::string& node : nodes_) cluster_.obey(node);
      pass();
    }
  }

  schema::UpdateStrategy& update() { return *job_.mutable_task_groups(0)->mutable_update(); }

  // Version 0 runs on five nodes, and version 1 has just been registered.
  void begin_update(int percent, int max_parallel) {
    add_nodes(5);
    update().set_canary(percent);
    update().set_max_parallel(max_parallel);
    submit();
    run_clients();
    EXPECT_EQ(deployment().status(), "successful") << "a first version has no canaries";
    (*job_.mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["A"] = "b";
    submit();
  }

  void promote() {
    schema::DeploymentPromoteRequest request;
    request.set_deployment_id(deployment().id());
    request.set_all(true);
    cluster_.call<Method::kDeploymentPromote>(request);
    pass();
  }

  schema::Deployment deployment() {
    const state::Snapshot snapshot = cluster_.snapshot();
    const auto latest = snapshot.latest_deployment("default", "all");
    return latest ? latest->decode() : schema::Deployment();
  }

  std::vector<schema::Allocation> live(uint64_t version) {
    const state::Snapshot snapshot = cluster_.snapshot();
    std::vector<schema::Allocation> found;
    for (const auto& view : snapshot.allocs_by_job("default", "all", state::Incarnation::kAny)) {
      if (!view.terminal() && view.job().version() == version) found.push_back(view.decode(state::WithJob::kNo));
    }
    return found;
  }

  TestCluster cluster_;
  std::vector<std::string> nodes_;
  schema::Job job_ = test_job("all", 1, "system");
};

TEST_F(SystemJobs, canariesAreAShareOfTheNodesAndWaitForPromotion) {
  begin_update(30, 4);
  run_clients();
  EXPECT_EQ(live(1).size(), 2U);
  EXPECT_EQ(live(0).size(), 3U);
  EXPECT_EQ(deployment().task_groups().at("web").placed_canaries_size(), 2);
  EXPECT_EQ(deployment().status_description(), "Deployment is running but requires manual promotion");
  promote();
  run_clients();
  EXPECT_EQ(live(1).size(), 5U);
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_F(SystemJobs, canariesAreAtMostMaxParallelAndMayPromoteThemselves) {
  update().set_auto_promote(true);
  begin_update(100, 2);
  EXPECT_EQ(live(1).size(), 2U);
  run_clients();
  EXPECT_EQ(live(1).size(), 5U);
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_F(SystemJobs, canariesOnAllNodesStillWait) {
  begin_update(200, 9);
  run_clients();
  EXPECT_EQ(live(1).size(), 5U);
  EXPECT_EQ(deployment().status(), "running");
  promote();
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_F(SystemJobs, anUnhealthyCanarySparesTheOtherNodes) {
  begin_update(1, 5);
  const schema::Allocation canary = live(1).at(0);
  cluster_.report(canary.node_id(), canary.id(), "running", false);
  run_clients();
  EXPECT_EQ(deployment().status(), "failed");
  EXPECT_EQ(live(0).size(), 4U);
}

TEST_F(SystemJobs, aStoppedCanaryComesBackOnItsNode) {
  begin_update(1, 5);
  run_clients();
  const schema::Allocation canary = live(1).at(0);
  schema::AllocStopRequest stop;
  stop.set_alloc_id(canary.id());
  cluster_.call<Method::kAllocStop>(stop);
  run_clients();
  ASSERT_EQ(live(1).size(), 1U);
  EXPECT_NE(live(1)[0].id(), canary.id());
  EXPECT_EQ(live(1)[0].node_id(), canary.node_id());
  EXPECT_TRUE(live(1)[0].deployment_status().canary());
}

TEST_F(SystemJobs, aNodeThatLeftIsNotWaitedFor) {
  begin_update(1, 5);
  run_clients();
  std::erase(nodes_, live(0).at(0).node_id());
  pass(60);
  promote();
  run_clients();
  EXPECT_EQ(live(1).size(), 4U);
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_F(SystemJobs, sysbatchRunsItsCountOnEachNode) {
  add_nodes(2);
  job_ = test_job("all", 3, "sysbatch");
  submit();
  std::set<std::string> seats;
  for (const schema::Allocation& alloc : live(0)) seats.insert(alloc.node_id() + alloc.name());
  EXPECT_EQ(seats.size(), 6U);
  job_.mutable_task_groups(0)->set_count(2);
  submit();
  EXPECT_EQ(live(0).size(), 0U);
  EXPECT_EQ(live(1).size(), 4U);
}

TEST_F(SystemJobs, sysbatchRunsOnLateNodesOnlyWhenAsked) {
  add_nodes(2);
  job_ = test_job("all", 1, "sysbatch");
  submit();
  add_nodes(1);
  run_clients();
  EXPECT_EQ(live(0).size(), 2U);
  nodes_.erase(nodes_.begin());
  pass(60);
  EXPECT_EQ(live(0).size(), 1U) << "one is lost, and that starts none on the late node";
  schema::JobEvaluateRequest request;
  request.set_job_id("all");
  cluster_.call<Method::kJobEvaluate>(request);
  pass();
  EXPECT_EQ(live(0).size(), 2U);
}

}  // namespace
}  // namespace steppe::server
