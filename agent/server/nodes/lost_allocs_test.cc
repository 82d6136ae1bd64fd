#include "agent/server/nodes/lost_allocs.h"

#include <gtest/gtest.h>

#include "agent/model/node_boot.h"
#include "agent/server/test_cluster.h"

namespace steppe::server::lost_allocs_test {

using namespace std::chrono_literals;
using endpoint::Method;

class Outage : public testing::Test {
 protected:
  Outage() {
    schema::NodeRegisterRequest request;
    *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(node))->decode();
    (*request.mutable_node()->mutable_attributes())[model::kBootIdAttribute] = "1";
    cluster.call<Method::kNodeRegister>(request);
  }

  void submit(const schema::Job& job) {
    cluster.call<Method::kJobRegister>(registration(job));
    cluster.settle();
  }

  void run_and_lose(const schema::Job& job) {
    submit(job);
    alloc = cluster.allocs("web").at(0).id();
    cluster.report(node, alloc, "running", true);
    cluster.run_for(2min);
    ASSERT_EQ(cluster.allocs("web").at(0).client_status(), "lost");
  }

  bool is_kept_on_return(const std::string& wish = "run") {
    cluster.heartbeat(node);
    cluster.settle();

    schema::AllocUpdateRequest report;
    report.set_node_id(node);
    report.set_secret_id("secret-" + node);
    report.add_alloc()->set_id(alloc);
    report.mutable_alloc(0)->set_client_status("running");
    report.mutable_alloc(0)->set_desired_status(wish);
    cluster.call<Method::kNodeUpdateAlloc>(report);

    cluster.heartbeat(node);
    cluster.settle();
    return !cluster.snapshot().alloc(*AllocId::parse(alloc))->terminal();
  }

  TestCluster cluster;
  std::string node = cluster.add_node(), alloc;
};

TEST_F(Outage, AServiceIsKeptAlsoPastTheTimeOfCollection) {
  run_and_lose(test_job("web"));
  cluster.run_for(3h);
  EXPECT_TRUE(is_kept_on_return());
  EXPECT_EQ(cluster.allocs("web").size(), 1U);
}

TEST_F(Outage, OneThatWasKeptButHasStoppedIsReplaced) {
  run_and_lose(test_job("web", 1, "system"));
  EXPECT_TRUE(is_kept_on_return());
  EXPECT_EQ(cluster.allocs("web").size(), 1U);

  cluster.report(node, alloc, "complete");
  cluster.settle();
  EXPECT_EQ(cluster.allocs("web").size(), 2U);
}

TEST_F(Outage, ALateReplacementWins) {
  run_and_lose(test_job("web"));
  cluster.add_node("other");
  cluster.settle();
  EXPECT_FALSE(is_kept_on_return());
}

TEST_F(Outage, AChangedJobWins) {
  run_and_lose(test_job("web"));
  submit(test_job("web", 2));
  EXPECT_FALSE(is_kept_on_return());
}

TEST_F(Outage, TwoHeartbeatsAtOnceDoNotSkipTheReport) {
  run_and_lose(test_job("web"));
  cluster.heartbeat(node);
  EXPECT_TRUE(is_kept_on_return());
}

TEST_F(Outage, ADrainWhileTheNodeWasOffWins) {
  run_and_lose(test_job("web"));
  schema::NodeUpdateDrainRequest drain;
  drain.set_node_id(node);
  drain.mutable_drain_spec();
  cluster.call<Method::kNodeUpdateDrain>(drain);
  cluster.run_for(1min);
  EXPECT_FALSE(is_kept_on_return());
}

TEST_F(Outage, AnOlderAgentDoesNotAskAndGetsAReplacement) {
  run_and_lose(test_job("web"));
  EXPECT_FALSE(is_kept_on_return(""));
  EXPECT_EQ(cluster.allocs("web").size(), 2U);
}

TEST_F(Outage, AFailedSystemAllocationIsRetriedWithGrowingPauses) {
  schema::Job job = test_job("web", 1, "system");
  job.mutable_task_groups(0)->mutable_update()->set_max_parallel(
      0);  // The end of a deployment would cut a pause short.
  submit(job);

  for (const int pause : {10, 20, 40, 80, 160, 300, 300}) {
    const std::vector<schema::Allocation> all = cluster.allocs("web");
    cluster.report(node, std::ranges::max(all, {}, &schema::Allocation::create_index).id(), "failed");

    int seconds = 0;
    for (; cluster.allocs("web").size() == all.size() && seconds < 400; ++seconds) {
      cluster.heartbeat(node);
      cluster.run_for(1s);
    }
    EXPECT_NEAR(seconds, pause, 2);
  }
}

TEST_F(Outage, TheLastFailureOfAServiceIsNotCollected) {
  schema::Job job = test_job("web");
  job.mutable_task_groups(0)->mutable_reschedule_policy()->set_unlimited(false);
  submit(job);
  cluster.report(node, cluster.allocs("web").at(0).id(), "failed");
  cluster.call<Method::kSystemGarbageCollect>({});
  EXPECT_EQ(cluster.allocs("web").size(), 1U);
}

}  // namespace steppe::server::lost_allocs_test
