#include "agent/server/services/alloc_health.h"

#include "agent/monitoring/conditions/test_watched_cluster.h"

namespace steppe::server {
namespace {

class AllocHealth : public conditions::WatchedCluster {
 protected:
  using Verdicts = std::pair<std::string, std::string>;  // for a restart, and for a rollout

  Verdicts judge(const std::string& id, int64_t checks = 0) {
    const state::Snapshot snapshot = cluster.snapshot();
    const state::AllocView alloc = *snapshot.alloc(*AllocId::parse(id));
    return {health_obstacle(snapshot, alloc, Disruption::kRestart, checks),
            health_obstacle(snapshot, alloc, Disruption::kRollout, checks)};
  }

  static Verdicts both(const char* obstacle) { return {obstacle, obstacle}; }
};

TEST_F(AllocHealth, ChecksMustBeReportedAndPass) {
  const std::string id = deploy("shop", 1)[0];
  EXPECT_EQ(judge(id), both(""));
  EXPECT_EQ(judge(id, 1), both("its services are not registered"));

  report_check(id, "critical");
  EXPECT_EQ(judge(id, 1), both("its http check fails"));
  report_check(id, "passing");
  EXPECT_EQ(judge(id, 1), both(""));
}

TEST_F(AllocHealth, ATaskThatWaitsToRestartCountsWhileOthersRun) {
  schema::AllocUpdateRequest update;
  update.set_node_id(node);
  update.set_secret_id("secret-" + node);
  schema::Allocation& alloc = *update.add_alloc();
  alloc.set_id(deploy("shop", 1)[0]);
  alloc.set_node_id(node);
  alloc.set_client_status("running");

  schema::TaskState& task = (*alloc.mutable_task_states())["main"];
  task.set_state("pending");
  task.set_restarts(1);
  cluster.call<Method::kNodeUpdateAlloc>(update);
  EXPECT_EQ(judge(alloc.id()), both("task \"main\" does not run"));
}

TEST_F(AllocHealth, OnlyARolloutNeedsTheVerdictAndOnlyARestartReadsTheUpdateBlock) {
  schema::Job job = test_job("shop");
  job.mutable_task_groups(0)->mutable_update()->set_health_check("task_states");
  submit(job);
  const std::string id = cluster.allocs("shop")[0].id();
  cluster.report(node, id, "running");
  EXPECT_EQ(judge(id), Verdicts("", "its node has not found it healthy"));

  cluster.report(node, id, "running", true);
  report_check(id, "critical");
  EXPECT_EQ(judge(id), Verdicts("", "its http check fails"));
}

}  // namespace
}  // namespace steppe::server
