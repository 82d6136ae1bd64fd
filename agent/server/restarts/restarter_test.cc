#include "agent/server/restarts/restarter.h"

#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/schema/task_download.h"
#include "agent/state/tables/tables.h"

namespace steppe::restarts {
namespace {

using namespace std::chrono_literals;

class RollingRestart : public conditions::WatchedCluster {
 protected:
  RollingRestart() {
    restarter.add_methods(*cluster.dispatcher);
    cluster.dispatcher->add<Method::kClientAllocRestart>(
        cluster.loop, [this](const auto& asked_for, const auto&, auto&) { return note(asked_for.alloc_id()); });
    duties.spawn(restarter.run(duties.token()));

    for (const std::string& alloc : allocs) report_check(alloc, "passing");
    request.set_job_id("shop");
    cluster.call<Method::kRollingRestartStart>(request);
    pass(1s);
  }

  io::Task<endpoint::Outcome<>> note(std::string alloc) {
    asked.push_back(std::move(alloc));
    co_return endpoint::Outcome<>();
  }

  void come_back(size_t which, const std::string& check) {
    report_restart(allocs[which], {"Restart Signaled", "Terminated", "Restarting", "Started"});
    report_check(allocs[which], check);
    pass(20s);
  }

  std::string status() {
    return stored_restart(cluster.snapshot(), "default", "shop").value_or(schema::RollingRestart()).status();
  }

  Restarter restarter{cluster.server->core(), *cluster.dispatcher};
  std::vector<std::string> allocs = deploy("shop", 2), asked;
  schema::RollingRestartRequest request;
};

TEST_F(RollingRestart, TheNextWaitsForPassingChecksAcrossAnElection) {
  EXPECT_TRUE(cluster.failure<Method::kRollingRestartStart>(request).message().contains("already"));
  come_back(0, "critical");
  elect_again();
  pass(20s);
  EXPECT_EQ(asked, std::vector{allocs[0]});

  come_back(0, "passing");
  come_back(1, "passing");
  EXPECT_EQ(asked, allocs);
  EXPECT_EQ(status(), kComplete);
}

TEST_F(RollingRestart, ItStopsAtAnAllocationThatStaysUnhealthy) {
  come_back(0, "critical");
  pass(300s);
  EXPECT_EQ(asked.size(), 1U);
  EXPECT_TRUE(account().contains("restart-failed: The restart stopped after 0 of 2")) << account();

  cluster.call<Method::kRollingRestartCancel>(request);
  pass(1s);
  EXPECT_FALSE(account().contains("restart-failed"));
}

TEST_F(RollingRestart, ItWaitsWhileADownloadAdvances) {
  for (uint64_t minute = 1; minute <= 10; ++minute) {
    schema::AllocUpdateRequest update;
    update.set_node_id(node);
    update.set_secret_id("secret-" + node);
    schema::Allocation& alloc = *update.add_alloc();
    alloc.set_id(allocs[0]);
    alloc.set_node_id(node);
    alloc.set_client_status("pending");

    schema::TaskState& task = (*alloc.mutable_task_states())["main"];
    task.set_state("pending");
    task.add_events()->set_time(cluster.loop.wall().unix_ns);
    schema::TaskDownload{.arrived = minute}.write_to(*task.mutable_events(0)->mutable_details());
    cluster.call<Method::kNodeUpdateAlloc>(update);
    pass(60s);
  }
  EXPECT_EQ(status(), kRunning);

  pass(300s);
  EXPECT_TRUE(account().contains("restart-failed")) << account();
}

TEST_F(RollingRestart, ANewVersionCancelsItAndAPurgeErasesIt) {
  submit(server::test_job("shop", 3));
  come_back(0, "passing");
  EXPECT_EQ(status(), kCancelled);
  EXPECT_EQ(asked.size(), 1U);

  schema::JobDeregisterRequest purge;
  purge.set_job_id("shop");
  purge.set_purge(true);
  cluster.call<Method::kJobDeregister>(purge);
  pass(10s);
  EXPECT_FALSE(cluster.snapshot().item(tables::kJobRestarts, "default/shop"));
}

}  // namespace
}  // namespace steppe::restarts
