// Parameterized jobs, scaling and node pools.
#include <gtest/gtest.h>

#include <string>

#include "agent/schema/api.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;

schema::Job parameterized() {
  schema::Job job = test_job("mail", 1, "batch");
  job.mutable_parameterized_job()->set_payload("optional");
  job.mutable_parameterized_job()->add_meta_required("to");
  job.mutable_parameterized_job()->add_meta_optional("cc");
  return job;
}

schema::JobDispatchRequest to_whom(const std::string& who) {
  schema::JobDispatchRequest request;
  request.set_job_id("mail");
  (*request.mutable_meta())["to"] = who;
  return request;
}

TEST(Dispatch, makesAChildWithWhatItWasGiven) {
  TestCluster cluster;
  cluster.add_node();
  cluster.call<Method::kJobRegister>(registration(parameterized()));
  schema::JobDispatchRequest request = to_whom("me");
  request.set_data("hello");
  request.set_id_prefix_template("x");
  request.mutable_write()->set_idempotency_token("once");
  const schema::JobDispatchReply reply = cluster.call<Method::kJobDispatch>(request);
  EXPECT_TRUE(reply.dispatched_job_id().starts_with("mail/dispatch-x-")) << reply.dispatched_job_id();
  EXPECT_FALSE(reply.eval_id().empty());
  cluster.settle();
  const auto child = cluster.snapshot().job("default", reply.dispatched_job_id());
  ASSERT_TRUE(child.has_value());
  EXPECT_EQ(child->parent_id(), "mail");
  EXPECT_EQ(child->decode().meta().at("to"), "me");
  EXPECT_EQ(child->decode().payload(), "hello");
  EXPECT_EQ(cluster.allocs(reply.dispatched_job_id()).size(), 1);
  // The same request again, as after a lost answer.
  const schema::JobDispatchReply again = cluster.call<Method::kJobDispatch>(request);
  EXPECT_EQ(again.dispatched_job_id(), reply.dispatched_job_id());
  EXPECT_EQ(again.eval_id(), "");
}

TEST(Dispatch, refusesWhatTheJobDoesNotTake) {
  TestCluster cluster;
  cluster.call<Method::kJobRegister>(registration(parameterized()));
  cluster.call<Method::kJobRegister>(registration(test_job("web")));
  const auto why = [&](const schema::JobDispatchRequest& request) {
    return std::string(cluster.failure<Method::kJobDispatch>(request).message());
  };
  schema::JobDispatchRequest request = to_whom("me");
  (*request.mutable_meta())["subject"] = "x";
  EXPECT_EQ(why(request), "Dispatch request included unpermitted metadata keys: [subject]");
  request.clear_meta();
  EXPECT_EQ(why(request), "Dispatch did not provide required meta keys: [to]");
  request = to_whom("me");
  request.set_data(std::string(16385, 'x'));
  EXPECT_EQ(why(request), "Payload exceeds maximum size; 16385 > 16384");
  request = to_whom("me");
  request.set_priority(101);
  EXPECT_EQ(why(request), "dispatch job priority must be between [1, 100]");
  request = to_whom("me");
  request.set_job_id("web");
  EXPECT_EQ(why(request), "Specified job \"web\" is not a parameterized job");
  request.set_job_id("nosuch");
  EXPECT_EQ(why(request), "parameterized job not found");
}

schema::JobScaleRequest scale_to(int64_t count) {
  schema::JobScaleRequest request;
  request.set_job_id("web");
  (*request.mutable_target())["Group"] = "web";
  request.set_count(count);
  return request;
}

TEST(Scale, changesTheCountWithinThePolicy) {
  TestCluster cluster;
  cluster.add_node();
  schema::Job job = test_job("web", 1, "batch");
  schema::ScalingPolicy& policy = *job.mutable_task_groups(0)->mutable_scaling();
  policy.set_min(1);
  policy.set_max(3);
  policy.set_enabled(true);
  cluster.call<Method::kJobRegister>(registration(job));
  cluster.settle();
  const schema::JobRegisterReply reply = cluster.call<Method::kJobScale>(scale_to(3));
  EXPECT_FALSE(reply.eval_id().empty());
  cluster.settle();
  schema::JobSpecificRequest which;
  which.set_job_id("web");
  const schema::JobScaleStatus status = cluster.call<Method::kJobScaleStatus>(which).job_scale_status();
  EXPECT_EQ(status.task_groups().at("web").desired(), 3);
  EXPECT_EQ(status.task_groups().at("web").placed(), 3);
  EXPECT_EQ(cluster.failure<Method::kJobScale>(scale_to(4)).message(),
            "group count was greater than scaling policy maximum: 4 > 3");
  EXPECT_EQ(cluster.failure<Method::kJobScale>(scale_to(0)).message(),
            "group count was less than scaling policy minimum: 0 < 1");
  EXPECT_EQ(cluster.failure<Method::kJobScale>(scale_to(-1)).http_status(), 400);
  schema::JobScaleRequest nowhere = scale_to(2);
  (*nowhere.mutable_target())["Group"] = "api";
  EXPECT_EQ(cluster.failure<Method::kJobScale>(nowhere).message(),
            "task group \"api\" specified for scaling does not exist in job");
}

TEST(Scale, policiesKeepTheirIds) {
  TestCluster cluster;
  schema::Job job = test_job("web");
  job.mutable_task_groups(0)->mutable_scaling()->set_max(3);
  cluster.call<Method::kJobRegister>(registration(job));
  const schema::ScalingPolicyListReply before = cluster.call<Method::kScalingListPolicies>({});
  ASSERT_EQ(before.policies_size(), 1);
  EXPECT_EQ(before.policies(0).target().at("Group"), "web");
  cluster.call<Method::kJobScale>(scale_to(2));
  EXPECT_EQ(cluster.call<Method::kScalingListPolicies>({}).policies(0).id(), before.policies(0).id());
  schema::ScalingPolicySpecificRequest which;
  which.set_id(before.policies(0).id());
  EXPECT_EQ(cluster.call<Method::kScalingGetPolicy>(which).policy().max(), 3);
  schema::JobSpecificRequest web;
  web.set_job_id("web");
  EXPECT_EQ(cluster.call<Method::kJobGetJob>(web).job().task_groups(0).scaling().id(), which.id());
}

TEST(JobSource, outlastsScalingAndAStop) {
  TestCluster cluster;
  schema::JobRegisterRequest first = registration(test_job("web", 1, "batch"));
  first.mutable_submission()->set_source("text");
  cluster.call<Method::kJobRegister>(first);
  cluster.call<Method::kJobScale>(scale_to(2));
  schema::JobDeregisterRequest stop;
  stop.set_job_id("web");
  cluster.call<Method::kJobDeregister>(stop);
  cluster.call<Method::kJobRegister>(registration(test_job("web", 7, "batch")));
  schema::JobSubmissionRequest which;
  which.set_job_id("web");
  for (const uint64_t version : {1, 2, 3}) {
    which.set_version(version);
    EXPECT_EQ(cluster.call<Method::kJobGetJobSubmission>(which).submission().source(), version < 3 ? "text" : "");
  }
}

TEST(Scale, keepsWhatItDid) {
  TestCluster cluster;
  cluster.call<Method::kJobRegister>(registration(test_job("web", 1, "batch")));
  for (int64_t count = 2; count < 25; ++count) cluster.call<Method::kJobScale>(scale_to(count));
  schema::JobScaleRequest message = scale_to(0);
  message.clear_count();
  message.set_message("all is well");
  cluster.call<Method::kJobScale>(message);
  schema::JobSpecificRequest which;
  which.set_job_id("web");
  const auto events = [&] {
    return cluster.call<Method::kJobScaleStatus>(which).job_scale_status().task_groups().at("web").events();
  };
  ASSERT_EQ(events().size(), 20);
  EXPECT_EQ(events()[0].message(), "all is well");
  EXPECT_FALSE(events()[0].has_count());
  EXPECT_EQ(events()[1].count(), 24);
  EXPECT_EQ(events()[1].previous_count(), 23);
  // Another job of the name starts without them.
  schema::JobDeregisterRequest purge;
  purge.set_job_id("web");
  purge.set_purge(true);
  cluster.call<Method::kJobDeregister>(purge);
  cluster.call<Method::kJobRegister>(registration(test_job("web", 1, "batch")));
  EXPECT_TRUE(events().empty());
}

TEST(JobTags, keepAVersion) {
  TestCluster cluster;
  cluster.call<Method::kJobRegister>(registration(test_job("web")));
  schema::JobTagRequest tag;
  tag.set_job_id("web");
  tag.set_name("good");
  tag.set_latest(true);
  EXPECT_EQ(cluster.call<Method::kJobTagVersion>(tag).name(), "good");
  for (int64_t count = 2; count < 12; ++count) cluster.call<Method::kJobRegister>(registration(test_job("web", count)));
  EXPECT_EQ(cluster.failure<Method::kJobTagVersion>(tag).message(),
            "tag \"good\" already exists on a different version of job \"web\"");
  schema::JobVersionsRequest which;
  which.set_job_id("web");
  const auto oldest = [&] { return *std::prev(cluster.call<Method::kJobGetJobVersions>(which).versions().end()); };
  EXPECT_EQ(oldest().version(), 0);
  EXPECT_EQ(oldest().version_tag().name(), "good");
  schema::JobRevertRequest revert;
  revert.set_job_id("web");
  cluster.call<Method::kJobRevert>(revert);
  EXPECT_EQ(cluster.call<Method::kJobGetJobVersions>(which).versions(0).task_groups(0).count(), 1);
  schema::JobDeregisterRequest stop;
  stop.set_job_id("web");
  cluster.call<Method::kJobDeregister>(stop);
  cluster.run_for(std::chrono::seconds(5));
  cluster.call<Method::kSystemGarbageCollect>({});
  ASSERT_TRUE(cluster.snapshot().job("default", "web"));
  cluster.call<Method::kJobUntagVersion>(tag);
  EXPECT_NE(oldest().version(), 0);
  EXPECT_EQ(cluster.failure<Method::kJobUntagVersion>(tag).message(), "tag \"good\" not found on job \"web\"");
  cluster.call<Method::kSystemGarbageCollect>({});
  EXPECT_FALSE(cluster.snapshot().job("default", "web"));
}

TEST(NodePools, comeAndGo) {
  TestCluster cluster;
  schema::NodePoolUpsertRequest request;
  request.mutable_pool()->set_name("gpu");
  request.mutable_pool()->set_description("cards");
  cluster.call<Method::kNodePoolUpsertNodePools>(request);
  schema::NodePoolRequest which;
  which.set_name("gpu");
  EXPECT_EQ(cluster.call<Method::kNodePoolGetNodePool>(which).node_pool().description(), "cards");
  EXPECT_EQ(cluster.call<Method::kNodePoolList>({}).node_pools_size(), 3);
  schema::Job job = test_job("train");
  job.set_node_pool("gpu");
  cluster.call<Method::kJobRegister>(registration(job));
  EXPECT_EQ(cluster.call<Method::kNodePoolListJobs>(which).jobs_size(), 1);
  schema::NodePoolDeleteRequest gone;
  gone.set_name("gpu");
  EXPECT_TRUE(cluster.failure<Method::kNodePoolDeleteNodePools>(gone).message().contains(
      "node pool \"gpu\" has non-terminal jobs in regions: [global]"));
  schema::JobDeregisterRequest purge;
  purge.set_job_id("train");
  purge.set_purge(true);
  cluster.call<Method::kJobDeregister>(purge);
  cluster.call<Method::kNodePoolDeleteNodePools>(gone);
  EXPECT_FALSE(cluster.call<Method::kNodePoolGetNodePool>(which).has_node_pool());
  request.mutable_pool()->set_name("default");
  EXPECT_EQ(cluster.failure<Method::kNodePoolUpsertNodePools>(request).message(),
            "modifying node pool \"default\" is not allowed");
  request.mutable_pool()->set_name("a b");
  EXPECT_EQ(cluster.failure<Method::kNodePoolUpsertNodePools>(request).http_status(), 400);
}

}  // namespace
}  // namespace steppe::server
