#include <gtest/gtest.h>

#include <algorithm>

#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/server/test_cluster.h"

namespace steppe::server::drain_test {

using endpoint::Method;
using namespace std::chrono_literals;

class Drain : public testing::Test {
 protected:
  // Without deployments, unless `rolls`.
  static schema::Job service(int64_t count, int64_t max_parallel, bool rolls = false) {
    schema::Job job = test_job("web", count);
    job.mutable_task_groups(0)->mutable_update()->set_max_parallel(rolls ? 1 : 0);
    job.mutable_task_groups(0)->mutable_migrate()->set_max_parallel(max_parallel);
    return job;
  }
  std::string add(const std::string& name) { return alive_.emplace_back(cluster_.add_node(name)); }
  void submit(const schema::Job& job) {
    cluster_.call<Method::kJobRegister>(registration(job));
    cluster_.settle();
  }
  void pass(Duration time = 1s) {
    for (Duration passed{}; passed < time; passed += 1s) {
      for (const std::string& node : alive_) cluster_.heartbeat(node);
      cluster_.run_for(1s);
    }
    cluster_.settle();
  }
  void drain(const std::string& node, Duration deadline = 1h, bool ignore_system = false) {
    schema::NodeUpdateDrainRequest request;
    request.set_node_id(node);
    request.mutable_drain_spec()->set_deadline(deadline.count());
    request.mutable_drain_spec()->set_ignore_system_jobs(ignore_system);
    cluster_.call<Method::kNodeUpdateDrain>(request);
  }
  void set_eligibility(const std::string& node, const std::string& eligibility) {
    schema::NodeUpdateEligibilityRequest request;
    request.set_node_id(node);
    request.set_eligibility(eligibility);
    cluster_.call<Method::kNodeUpdateEligibility>(request);
  }
  // Those that are to run there.
  std::vector<std::string> on(const std::string& node, const std::string& job = "web") {
    std::vector<std::string> out;
    for (const schema::Allocation& alloc : cluster_.allocs(job)) {
      if (alloc.node_id() == node && alloc.desired_status() == "run") out.push_back(alloc.id());
    }
    return out;
  }
  // Runs, and its node will say whether it is healthy.
  void report_undecided(const std::string& node, const std::string& alloc) {
    schema::AllocUpdateRequest update;
    update.set_node_id(node);
    update.set_secret_id("secret-" + node);
    schema::Allocation& told = *update.add_alloc();
    told.set_id(alloc);
    told.set_node_id(node);
    told.set_client_status("running");
    told.mutable_deployment_status();
    cluster_.call<Method::kNodeUpdateAlloc>(update);
  }
  std::string waits(const std::string& node) {
    schema::NodeSpecificRequest request;
    request.set_node_id(node);
    const schema::NodeDrainStatusReply reply = cluster_.call<Method::kNodeDrainStatus>(request);
    std::string out;
    for (const schema::DrainWait& wait : reply.waits()) out += wait.name() + ": " + wait.reason() + "\n";
    return out;
  }
  schema::Node node(const std::string& id) { return cluster_.snapshot().node(*NodeId::parse(id))->decode(); }
  bool drain_self(const std::string& id) {
    schema::NodeDrainSelfRequest request;
    request.set_node_id(id);
    request.set_secret_id("secret-" + id);
    request.set_begin(true);
    return cluster_.call<Method::kNodeDrainSelf>(request).draining();
  }
  void come_back(const std::string& id) {
    schema::NodeRegisterRequest request;
    *request.mutable_node() = node(id);
    schema::NodeHello hello;
    hello.set_run(Uuid::random(cluster_.rng).text());
    hello.set_fresh(true);
    request.set_identity(hello.SerializeAsString());
    cluster_.call<Method::kNodeRegister>(request);
  }

  // One step of a node that is slow and sometimes gets an unhealthy alloc going.
  void act_at_random(const std::string& id) {
    for (const schema::Allocation& alloc : cluster_.allocs("web")) {
      if (alloc.node_id() != id || alloc.client_status() == "complete" || !cluster_.rng.chance(1, 3)) continue;
      if (alloc.desired_status() != "run") cluster_.report(id, alloc.id(), "complete");
      else if (alloc.client_status() == "pending") report_undecided(id, alloc.id());
      else if (!alloc.deployment_status().has_healthy())
        cluster_.report(id, alloc.id(), "running", !cluster_.rng.chance(1, 12));
    }
  }

  TestCluster cluster_;
  std::vector<std::string> alive_;
};

TEST_F(Drain, TheNextGoesWhenTheReplacementIsHealthy) {
  const std::string from = add("from");
  submit(service(3, 1));
  cluster_.obey(from);
  const std::string to = add("to");
  drain(from);
  pass();
  ASSERT_EQ(on(to).size(), 1U);
  EXPECT_TRUE(waits(from).contains(": it is stopping\n")) << waits(from);
  EXPECT_TRUE(waits(from).contains(") on to does not run yet\n")) << waits(from);
  report_undecided(to, on(to)[0]);
  pass(3s);
  EXPECT_EQ(on(from).size(), 2U);
  EXPECT_TRUE(waits(from).contains("2 of 3 are healthy and 2 must stay so: web.web[")) << waits(from);
  cluster_.report(to, on(to)[0], "running", true);
  pass();
  EXPECT_EQ(on(from).size(), 1U);
}

TEST_F(Drain, OnlyTheFirstMoveWaitsForOtherDrains) {
  const std::string from = add("from");
  submit(service(6, 1));
  cluster_.obey(from);
  const std::string to = add("to");

  drain(from);
  cluster_.run_for(200ms);
  EXPECT_TRUE(on(to).empty());

  // Five more pauses like the first would not fit in this simulated time.
  for (const MonoTime end = cluster_.loop.now() + 1s; cluster_.loop.now() < end; cluster_.run_for(10ms)) {
    for (const schema::Allocation& alloc : cluster_.allocs("web")) {
      if (alloc.client_status() == "pending") cluster_.report(to, alloc.id(), "running", true);
    }
  }
  EXPECT_EQ(on(to).size(), 6U);
}

TEST_F(Drain, AnUnhealthyReplacementHoldsIt) {
  const std::string from = add("from");
  submit(service(3, 1));
  cluster_.obey(from);
  const std::string to = add("to");
  drain(from);
  pass();
  cluster_.report(to, on(to).at(0), "running", false);
  pass(3s);
  EXPECT_EQ(on(from).size(), 2U);
  EXPECT_TRUE(waits(from).contains("on to is unhealthy")) << waits(from);
}

TEST_F(Drain, WhatWasUnhealthyBeforeCountsAsDecidedAndGoesFirst) {
  const std::string from = add("from");
  submit(service(3, 1, true));
  const std::vector<std::string> first = on(from);
  for (const std::string& id : first) cluster_.report(from, id, "running", id != first.back());
  add("to");
  drain(from);
  pass();
  for (const schema::Allocation& alloc : cluster_.allocs("web"))
    EXPECT_EQ(alloc.desired_transition().migrate(), alloc.id() == first.back());
}

TEST_F(Drain, WhatAForcedDrainTakesIsNotCountedOn) {
  const std::string a = add("a");
  submit(service(1, 1));
  set_eligibility(a, "ineligible");
  const std::string b = add("b");
  submit(service(2, 1));
  for (const std::string& id : alive_) cluster_.obey(id);
  drain(a, Duration(-1));
  drain(b);
  pass(2s);
  EXPECT_EQ(on(a).size(), 0U);
  EXPECT_EQ(on(b).size(), 1U);
  EXPECT_TRUE(waits(b).contains("1 is not placed")) << waits(b);
}

TEST_F(Drain, NeverBelowTheFloorWhileNodesDrainTogether) {
  for (const char* name : {"a", "b", "c", "d", "e"}) add(name);
  submit(service(8, 3));
  for (const schema::Allocation& alloc : cluster_.allocs("web"))
    cluster_.report(alloc.node_id(), alloc.id(), "running", true);
  for (int turn = 0; turn < 150; ++turn) {
    const std::string chosen = alive_[cluster_.rng.below(alive_.size())];
    if (turn % 5 == 0 && !node(chosen).has_drain_strategy()) {
      if (node(chosen).scheduling_eligibility() == "eligible") drain(chosen);
      else set_eligibility(chosen, "eligible");
    }
    for (const std::string& id : alive_) act_at_random(id);
    pass();
    const auto serves = [](const schema::Allocation& alloc) {
      return !alloc.desired_transition().migrate() && alloc.deployment_status().healthy();
    };
    ASSERT_GE(std::ranges::count_if(cluster_.allocs("web"), serves), 5) << turn;
  }
  EXPECT_GT(cluster_.allocs("web").size(), 16U) << "little was moved";
}

TEST_F(Drain, BatchIsWaitedForAndRunAgainOnlyIfAskedAndSystemGoesLast) {
  const std::string from = add("from");
  for (const char* type : {"batch", "sysbatch", "system"}) submit(test_job(type, 1, type));
  cluster_.obey(from);
  add("to");
  drain(from, 20s);
  pass(10s);
  for (const char* type : {"batch", "sysbatch", "system"}) EXPECT_EQ(on(from, type).size(), 1U) << type;
  EXPECT_TRUE(waits(from).contains("sysbatch.web[0]: a batch job may run")) << waits(from);
  EXPECT_TRUE(waits(from).contains("system.web[0]: system jobs go last")) << waits(from);
  pass(12s);
  for (const char* type : {"batch", "sysbatch"}) {
    const std::string id = cluster_.allocs(type).at(0).id();
    cluster_.report(from, id, "failed");
  }
  cluster_.obey(from);
  pass();
  EXPECT_EQ(node(from).last_drain().status(), "complete");
  set_eligibility(from, "eligible");
  cluster_.settle();
  EXPECT_TRUE(on(from, "sysbatch").empty());
  EXPECT_EQ(cluster_.allocs("batch").size(), 1U);
  EXPECT_EQ(on(from, "system").size(), 1U);
  for (int time = 1; time <= 2; ++time) {
    schema::JobEvaluateRequest again;
    again.set_job_id("sysbatch");
    cluster_.call<Method::kJobEvaluate>(again);
    submit(test_job("batch", 1, "batch"));
    cluster_.settle();
    EXPECT_EQ(on(from, "sysbatch").size(), 1U) << time;
    EXPECT_EQ(cluster_.allocs("batch").size(), 2U) << time;
  }
}

TEST_F(Drain, IgnoringSystemJobsStillWaitsForSysbatch) {
  const std::string from = add("from");
  for (const char* type : {"sysbatch", "system"}) submit(test_job(type, 1, type));
  cluster_.obey(from);
  drain(from, 1h, true);
  pass(2s);
  EXPECT_TRUE(node(from).has_drain_strategy());
  cluster_.report(from, on(from, "sysbatch").at(0), "complete");
  pass();
  EXPECT_EQ(node(from).last_drain().status(), "complete");
  EXPECT_EQ(on(from, "system").size(), 1U);
}

TEST_F(Drain, ANodeThatDiesWhileItsAllocsStopIsDrained) {
  const std::string from = add("from");
  submit(service(1, 1));
  cluster_.obey(from);
  drain(from, 0s);
  pass();
  alive_.clear();
  pass(60s);
  EXPECT_EQ(node(from).last_drain().status(), "complete");
}

TEST_F(Drain, EndsAfterTheDiskWasFetched) {
  const std::string from = add("from");
  schema::Job job = service(1, 1);
  job.mutable_task_groups(0)->mutable_ephemeral_disk()->set_migrate(true);
  submit(job);
  cluster_.obey(from);
  const std::string old = on(from).at(0), to = add("to");
  drain(from);
  pass();
  cluster_.obey(from);
  pass(2s);
  EXPECT_TRUE(waits(from).contains("its ephemeral disk is being copied by web.web[0]")) << waits(from);
  schema::NodeSpecificRequest request;
  request.set_node_id(to);
  request.set_secret_id("secret-" + to);
  EXPECT_EQ(cluster_.call<Method::kNodeGetClientAllocs>(request).migrate_tokens().at(on(to).at(0)),
            disk_token("secret-" + from, old));
  cluster_.obey(to);
  pass();
  EXPECT_EQ(node(from).last_drain().status(), "complete");
  EXPECT_TRUE(cluster_.call<Method::kNodeGetClientAllocs>(request).migrate_tokens().empty());
}

TEST_F(Drain, ANodeThatDrainedItselfComesBackAsItWas) {
  cluster_.make_keys();
  const std::string plain = add("plain"), closed = add("closed"), closed_since = add("closed-since");
  set_eligibility(closed, "ineligible");
  for (const std::string& id : alive_) EXPECT_EQ(drain_self(id), id != closed);
  pass();
  set_eligibility(closed_since, "ineligible");
  for (const std::string& id : alive_) {
    EXPECT_EQ(node(id).scheduling_eligibility(), "ineligible");
    come_back(id);
    EXPECT_EQ(node(id).scheduling_eligibility(), id == plain ? "eligible" : "ineligible") << node(id).name();
  }
  schema::NodeDrainSelfRequest stranger;
  stranger.set_node_id(plain);
  stranger.set_secret_id("secret-" + closed);
  stranger.set_begin(true);
  EXPECT_EQ(cluster_.failure<Method::kNodeDrainSelf>(stranger).code(), Code::kDenied);
}

}  // namespace steppe::server::drain_test
