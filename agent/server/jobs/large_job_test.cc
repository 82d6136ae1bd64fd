// Jobs that are too large to be handled on the loop.
#include <gtest/gtest.h>

#include <algorithm>
#include <format>
#include <map>

#include "agent/schema/api.pb.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;

schema::Job job_of_groups(int count) {
  schema::Job job = test_job("large", 1, "batch");
  const schema::TaskGroup group = job.task_groups(0);
  job.clear_task_groups();
  for (int i = 0; i < count; ++i) {
    schema::TaskGroup& added = *job.add_task_groups();
    added = group;
    added.set_name(std::format("group-{}", i));
  }
  return job;
}

io::Task<void> hold_the_pool(Core& core, std::stop_token stop) {
  const Result<io::Permits::Held> turn = co_await core.long_lists.take();
  (void)co_await io::sleep_for(core.loop, std::chrono::hours(1), std::move(stop));
}

io::Task<void> submit(TestCluster& cluster, schema::JobRegisterRequest request, bool& taken) {
  taken = (co_await cluster.dispatcher->call<Method::kJobRegister>(request, cluster.context())).ok();
}

TEST(LargeJob, WaitsForThePoolWhileSmallOnesGoOn) {
  TestCluster cluster;
  const schema::Job job = job_of_groups(2000);
  ASSERT_GT(job.ByteSizeLong(), kMostOnLoop);
  const std::stop_source busy;
  bool taken = false;
  io::start_root(cluster.loop, hold_the_pool(cluster.server->core(), busy.get_token()), [] {});
  io::start_root(cluster.loop, submit(cluster, registration(job), taken), [] {});
  cluster.call<Method::kJobRegister>(registration(test_job("small")));
  cluster.run_for(std::chrono::seconds(5));
  EXPECT_FALSE(taken);
  busy.request_stop();
  cluster.run_for(std::chrono::seconds(5));
  ASSERT_TRUE(taken);
  const state::Snapshot snapshot = cluster.snapshot();
  const auto evals = snapshot.evals_by_job("default", "large");
  const auto blocked = std::ranges::find(evals, state::EvalStatus::kBlocked, &state::EvalView::status);
  ASSERT_NE(blocked, evals.end());
  EXPECT_EQ(blocked->decode().failed_tg_allocs_size(), 2000);
  cluster.add_node();
  cluster.run_for(std::chrono::seconds(5));
  EXPECT_FALSE(cluster.allocs("large").empty()) << "the blocked evaluation is woken";
}

TEST(LargeJob, StatusesCountItsAllocsWhenTheyAreTooManyToList) {
  TestCluster cluster;
  const std::string node = cluster.add_node();
  cluster.call<Method::kJobRegister>(registration(test_job("many", 5, "batch")));
  cluster.settle();
  cluster.report(node, cluster.allocs("many").at(0).id(), "complete");

  schema::JobStatusesRequest request;
  request.set_max_allocs(5);
  EXPECT_EQ(cluster.call<Method::kJobStatuses>(request).jobs(0).allocs_size(), 5);

  request.set_max_allocs(4);
  const auto reply = cluster.call<Method::kJobStatuses>(request);
  std::map<std::string, int64_t> counts;
  for (const auto& one : reply.jobs(0).alloc_counts()) counts[one.client_status()] = one.count();
  EXPECT_EQ(counts, (std::map<std::string, int64_t>{{"complete", 1}, {"pending", 4}}));
  EXPECT_TRUE(reply.jobs(0).allocs().empty());
  EXPECT_EQ(reply.node_allocs().at(node), 4);
}

TEST(LargeJob, IsNotRepeatedInItsPlanWhichIsRefusedOnceTheJobIsGone) {
  TestCluster cluster;
  cluster.make_keys();
  cluster.add_node();
  cluster.call<Method::kJobRegister>(registration(job_of_groups(200)));
  cluster.settle();
  EXPECT_EQ(cluster.allocs("large").at(0).job().task_groups_size(), 200);

  const auto plan = std::ranges::find_if(cluster.log.entries, [](const std::string& entry) {
    return load_le<uint32_t>(entry.data() + 4) == schema::LOG_PLAN_APPLY;
  });
  TestCluster without_job;
  without_job.make_keys();
  ASSERT_TRUE(without_job.server->apply(1000, as_bytes(*plan)).ok());
  EXPECT_EQ(without_job.snapshot().alloc_count(), 0U);
}

// Enough for the row heap, and for statuses and drains to leave the loop.
TEST(LargeJob, OfTwentyThousandAllocsIsPlacedCountedAndDrained) {
  constexpr int kAllocs = 20'010;
  TestCluster cluster(1, {.heartbeats = {.grace = std::chrono::hours(1)}});
  cluster.make_keys();
  for (int i = 0; i <= kAllocs / 10; ++i) cluster.add_node();
  cluster.call<Method::kJobRegister>(registration(test_job("many", kAllocs)));
  cluster.settle();

  schema::JobStatusesRequest request;
  request.set_max_allocs(1);
  const auto before = cluster.call<Method::kJobStatuses>(request);
  ASSERT_EQ(before.jobs_size(), 1);
  EXPECT_EQ(before.jobs(0).alloc_counts(0).count(), kAllocs);

  const auto& [node, held] = *before.node_allocs().begin();
  schema::NodeUpdateDrainRequest drain;
  drain.set_node_id(node);
  drain.mutable_drain_spec()->set_deadline(Duration(std::chrono::hours(1)).count());
  cluster.call<Method::kNodeUpdateDrain>(drain);
  cluster.run_for(std::chrono::seconds(5));
  cluster.obey(node);

  EXPECT_FALSE(cluster.call<Method::kJobStatuses>(request).node_allocs().contains(node));
  EXPECT_EQ(cluster.snapshot().alloc_count(), static_cast<size_t>(kAllocs + held));
}

TEST(LargeJob, IsValidatedPlannedAndRegisteredLikeASmallOne) {
  TestCluster cluster;
  schema::Job job = job_of_groups(2000);
  const uint64_t index = cluster.call<Method::kJobRegister>(registration(job)).job_modify_index();
  EXPECT_EQ(cluster.call<Method::kJobRegister>(registration(job)).job_modify_index(), index);
  schema::JobPlanRequest plan;
  *plan.mutable_job() = job;
  plan.set_diff(true);
  const schema::JobPlanReply planned = cluster.call<Method::kJobPlan>(plan);
  EXPECT_EQ(planned.job_modify_index(), index);
  EXPECT_EQ(planned.diff().type(), "None");
  EXPECT_EQ(planned.failed_tg_allocs_size(), 2000);
  job.mutable_task_groups(1999)->clear_tasks();
  schema::JobValidateRequest validation;
  *validation.mutable_job() = job;
  EXPECT_TRUE(cluster.call<Method::kJobValidate>(validation).error().contains("group-1999"));
  EXPECT_TRUE(cluster.failure<Method::kJobRegister>(registration(job)).message().contains("group-1999"));
}

TEST(LargeJob, ThatNoLogEntryHoldsIsRefusedBeforeValidation) {
  TestCluster cluster;
  schema::Job job = test_job("large", 1, "batch");
  for (int i = 0; i < 30'000; ++i) job.add_task_groups()->add_tasks();
  const endpoint::Failure refusal = cluster.failure<Method::kJobRegister>(registration(job));
  EXPECT_EQ(refusal.http_status(), 413);
  EXPECT_TRUE(refusal.message().contains("split it")) << refusal.message().substr(0, 200);
}

}  // namespace
}  // namespace steppe::server
