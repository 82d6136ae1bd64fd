// What people met with jobs: each test is one report.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;

schema::JobValidateReply validation(TestCluster& cluster, const schema::Job& job) {
  schema::JobValidateRequest request;
  *request.mutable_job() = job;
  return cluster.call<Method::kJobValidate>(request);
}

TEST(JobFaults, validateNamesPlacesThatAreNotThere) {
  TestCluster cluster;
  schema::Job job = test_job("place", 1, "batch");
  EXPECT_TRUE(validation(cluster, job).validation_errors().empty());
  job.set_namespace_("infra");
  job.set_node_pool("gpu");
  const schema::JobValidateReply reply = validation(cluster, job);
  const std::string& all = reply.error();
  EXPECT_TRUE(all.contains("infra")) << all;
  EXPECT_TRUE(all.contains("gpu")) << all;
}

TEST(JobFaults, aStoppedJobThatIsRegisteredSaysSo) {
  TestCluster cluster;
  schema::Job job = test_job("web");
  job.set_stop(true);
  EXPECT_TRUE(cluster.call<Method::kJobRegister>(registration(job)).warnings().contains("\"Stop\": true"));
}

// A job whose alloc failed is tried again in ten minutes; nothing of that is left when somebody ends it.
TEST(JobFaults, noEvaluationWaitsForAJobThatIsGone) {
  for (const bool purge : {false, true}) {
    TestCluster cluster;
    const std::string node = cluster.add_node();
    schema::Job job = test_job("again", 1, "batch");
    job.mutable_task_groups(0)->mutable_reschedule_policy()->set_unlimited(true);
    job.mutable_task_groups(0)->mutable_reschedule_policy()->set_attempts(0);
    job.mutable_task_groups(0)->mutable_reschedule_policy()->set_interval(0);
    job.mutable_task_groups(0)->mutable_reschedule_policy()->set_delay(600'000'000'000);
    job.mutable_task_groups(0)->mutable_reschedule_policy()->set_delay_function("constant");
    cluster.call<Method::kJobRegister>(registration(job));
    cluster.settle();
    ASSERT_EQ(cluster.allocs("again").size(), 1U);
    cluster.report(node, cluster.allocs("again")[0].id(), "failed");
    cluster.run_for(std::chrono::seconds(5));
    const auto waiting = [&] {
      return std::ranges::count_if(
          cluster.snapshot().evals_by_job("default", "again"),
          [](const state::EvalView& eval) { return eval.status() == state::EvalStatus::kPending; });
    };
    ASSERT_EQ(waiting(), 1);
    schema::JobDeregisterRequest stop;
    stop.set_job_id("again");
    stop.set_purge(purge);
    cluster.call<Method::kJobDeregister>(stop);
    cluster.run_for(std::chrono::seconds(5));
    EXPECT_EQ(waiting(), 0) << purge;
  }
}

TEST(JobFaults, consulAndVaultAreWaitedFor) {
  TestCluster cluster;
  cluster.add_node();
  schema::Job job = test_job("web");
  schema::Service& service = *job.mutable_task_groups(0)->add_services();
  service.set_name("web");
  cluster.call<Method::kJobRegister>(registration(job));
  cluster.settle();
  EXPECT_TRUE(cluster.allocs("web").empty());
  const auto stored = cluster.snapshot().job("default", "web")->decode();
  EXPECT_EQ(stored.task_groups(0).constraints(0).l_target(), "${attr.consul.version}");
}

// As in Nomad: an active deployment makes a job "running", whether or not anything of it has a node.
TEST(JobFaults, whatCannotBePlacedIsPendingUnlessItIsBeingDeployed) {
  TestCluster cluster;
  for (const char* type : {"service", "batch"})
    cluster.call<Method::kJobRegister>(registration(test_job(type, 1, type)));
  cluster.settle();
  EXPECT_EQ(cluster.snapshot().job("default", "service")->decode().status(), "running");
  EXPECT_EQ(cluster.snapshot().job("default", "batch")->decode().status(), "pending");
}

}  // namespace
}  // namespace steppe::server
