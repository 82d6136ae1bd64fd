#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

TEST(AllocReports, OneThatWasOvertakenIsDropped) {
  TestCluster c;
  const std::string node = c.add_node();
  c.call<endpoint::Method::kJobRegister>(registration(test_job("once", 1, "batch")));
  c.settle();
  // The status after a report with the first `events` of the task's life.
  const auto status_after = [&](const std::string& status, int events) {
    schema::AllocUpdateRequest request;
    request.set_node_id(node);
    request.set_secret_id("secret-" + node);
    schema::Allocation& alloc = *request.add_alloc();
    alloc.set_id(c.allocs("once").at(0).id());
    alloc.set_node_id(node);
    alloc.set_client_status(status);
    for (int i = 0; i < events; ++i) (*alloc.mutable_task_states())["task"].add_events()->set_time(100 - i);
    c.call<endpoint::Method::kNodeUpdateAlloc>(request);
    return c.allocs("once").at(0).client_status();
  };
  EXPECT_EQ(status_after("running", 2), "running");
  EXPECT_EQ(status_after("pending", 1), "running");
  EXPECT_EQ(status_after("complete", 3), "complete");
  EXPECT_EQ(status_after("running", 2), "complete");
  EXPECT_EQ(status_after("running", 4), "running") << "restarted by an operator";
}

}  // namespace
}  // namespace steppe::server
