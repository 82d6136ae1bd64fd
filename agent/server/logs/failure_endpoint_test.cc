#include "agent/server/logs/failure_endpoint.h"

#include "agent/schema/logs.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using enum endpoint::Method;

TEST(FailureEndpoint, LinesAreSealedBoundedAndOnlyFromTheAllocationsNode) {
  TestCluster cluster;
  cluster.make_keys();
  FailureEndpoint failures(cluster.server->core());
  failures.add_methods(*cluster.dispatcher);
  io::Scope duties(cluster.loop);
  duties.spawn(failures.run(duties.token()));

  schema::TaskFailureReport report;
  const auto from_new_node = [&](const std::string& name) {
    report.set_node_id(cluster.add_node(name));
    report.set_secret_id(cluster.snapshot().node(*NodeId::parse(report.node_id()))->secret());
  };
  from_new_node("own");
  cluster.call<kJobRegister>(registration(test_job("web")));
  cluster.settle();

  report.mutable_failure()->set_alloc_id(cluster.allocs("web").at(0).id());
  report.mutable_failure()->set_space("forged");
  report.mutable_failure()->set_standard_error("password=sesame\a");
  for (int task = 0; task < 25; ++task) {
    report.mutable_failure()->set_task(std::to_string(task));
    cluster.call<kLogsReportFailure>(report);
  }
  EXPECT_EQ(cluster.call<kLogsReportFailure>(report).meta().index(), 0U) << "a repeat writes nothing";
  for (const std::string& entry : cluster.log.entries) EXPECT_FALSE(entry.contains("sesame"));

  from_new_node("other");
  EXPECT_EQ(cluster.failure<kLogsReportFailure>(report).http_status(), 404);

  cluster.run_for(std::chrono::seconds(3));
  const auto listed = cluster.call<kLogsFailures>({}).failures();
  EXPECT_EQ(listed.size(), 20);
  EXPECT_EQ(listed.at(0).task(), "24");
  EXPECT_EQ(listed.at(0).standard_error(), "password=sesame\\x07");

  duties.request_stop();
  cluster.run(duties.join());
}

}  // namespace
}  // namespace steppe::server
