#include "agent/server/rights/denial_rows.h"

#include <gtest/gtest.h>

#include <fstream>

#include "agent/server/rights/denial_reporter.h"
#include "agent/server/rights/task_rules.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::rights {
namespace {

TEST(DenialRows, TheFirstVersionIsRead) {
  std::ifstream file("tests/data/job-denials-1", std::ios::binary);
  schema::JobDenials stored;
  ASSERT_TRUE(stored.ParseFromIstream(&file));
  EXPECT_EQ(from_row(stored.denials(0)).task.task, "main");
  EXPECT_EQ(describe(from_row(stored.denials(0)).right), "write the keys site/*");
}

TEST(DenialRows, AreBoundedWrittenOnceAndExpire) {
  server::TestCluster cluster;
  cluster.make_keys();
  server::Core& core = cluster.server->core();
  DenialReporter reporter(core, *cluster.dispatcher);
  reporter.add_methods(*cluster.dispatcher);
  cluster.add_node();
  cluster.call<endpoint::Method::kJobRegister>(server::registration(server::test_job("shop")));
  cluster.settle();

  const endpoint::Workload task{"default", "shop", "web", "main", cluster.allocs("shop").at(0).id()};
  for (int number = 0; number < 1000; ++number)
    core.denials->note(task, {endpoint::Right::Kind::kVariable, "default", std::to_string(number / 2)});
  schema::DenialReport report;
  for (const acl::Denial& denial : core.denials->take(1000)) *report.add_denials() = to_row(denial);
  EXPECT_EQ(report.denials_size(), int{acl::DenialLog::kMostOfJob});

  cluster.call<endpoint::Method::kServerReportDenials>(report);
  const uint64_t written = cluster.snapshot().item_index(tables::kJobDenials);
  cluster.call<endpoint::Method::kServerReportDenials>(report);
  EXPECT_EQ(cluster.snapshot().item_index(tables::kJobDenials), written);

  const WallTime now = cluster.loop.wall();
  EXPECT_EQ(open_denials(cluster.snapshot(), "default", "shop", now).denials_size(), 16);
  EXPECT_EQ(open_denials(cluster.snapshot(), "default", "shop", {now.unix_ns + kDenialLife.count()}).denials_size(), 0);
}

}  // namespace

}  // namespace steppe::rights
