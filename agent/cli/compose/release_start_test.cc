#include "agent/cli/compose/release_start.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

TEST(ReleaseStart, NeedsEachGroupAndAllPlacedReplicas) {
  schema::Deployment deployment;
  deployment.set_job_version(2);
  (*deployment.mutable_task_groups())["web"].set_desired_total(3);

  schema::JobAllocationsReply allocs;
  const auto add = [&](uint64_t version) -> schema::TaskState& {
    schema::AllocListStub& alloc = *allocs.add_allocations();
    alloc.set_task_group("web");
    alloc.set_desired_status("run");
    alloc.set_job_version(version);
    return (*alloc.mutable_task_states())["web"];
  };
  add(1).set_started_at(1);
  EXPECT_EQ(start_of_release(deployment, allocs).waiting, "web is not placed yet");

  add(2).set_started_at(2);
  EXPECT_EQ(start_of_release(deployment, allocs).waiting, "");
  EXPECT_EQ(start_of_release(deployment, allocs).later.at("web"), 2);

  schema::TaskState& second = add(2);
  EXPECT_EQ(start_of_release(deployment, allocs).waiting, "web: pending");
  EXPECT_FALSE(start_of_release(deployment, allocs).has_trouble);
  second.add_events()->set_type("Driver Failure");
  EXPECT_TRUE(start_of_release(deployment, allocs).has_trouble);
}

}  // namespace
}  // namespace steppe::cli
