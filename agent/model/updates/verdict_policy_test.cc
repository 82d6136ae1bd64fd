#include "agent/model/updates/verdict_policy.h"

#include <gmock/gmock.h>

#include "agent/model/edge.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::model::verdict_policy_test {

using testing::HasSubstr;

schema::Job job_with(const char* key, const std::string& value, const std::string& type = "system") {
  schema::Job job;
  job.set_type(type);
  job.add_task_groups()->set_name("g");
  (*job.mutable_meta())[key] = value;
  return job;
}

TEST(VerdictPolicy, ALimitIsANumberOrAPercentageAndAsksForVerdicts) {
  const VerdictPolicy number = verdict_policy(job_with(kMaxFailuresKey, " 3 "));
  EXPECT_EQ(number.max_failures, 3U);
  EXPECT_FALSE(number.is_percentage);
  EXPECT_EQ(number.scope, VerdictPolicy::Scope::kDevice);

  EXPECT_TRUE(verdict_policy(job_with(kMaxFailuresKey, "5 %")).is_percentage);
  for (const char* wrong : {"", "%", "-1", "101%", "2.5", "some"})
    EXPECT_FALSE(parse_verdict_policy(job_with(kMaxFailuresKey, wrong)).ok()) << wrong;
}

TEST(VerdictPolicy, WhatCannotTakeEffectIsRefused) {
  EXPECT_THAT(parse_verdict_policy(job_with(kVerdictKey, "node")).error().message(), HasSubstr("\"device\" or"));
  EXPECT_THAT(parse_verdict_policy(job_with(kVerdictKey, "device", "batch")).error().message(), HasSubstr("only a"));

  schema::Job job = job_with(kVerdictKey, "job");
  (*job.mutable_meta())[kMaxFailuresKey] = "1";
  EXPECT_THAT(parse_verdict_policy(job).error().message(), HasSubstr("needs steppe_verdict"));

  (*job.mutable_task_groups(0)->mutable_meta())[kVerdictKey] = "device";
  EXPECT_THAT(parse_verdict_policy(job).error().message(), HasSubstr("to the job"));
}

TEST(VerdictPolicy, LocksCountOnEdgeNodesAndForJobsThatAsk) {
  schema::Node node;
  EXPECT_FALSE(honours_update_lock(node, schema::Job()));
  EXPECT_TRUE(honours_update_lock(node, job_with(kVerdictKey, "Device")));

  describe_edge({.enabled = true}, node);
  EXPECT_TRUE(honours_update_lock(node, job_with(kVerdictKey, "job")));

  (*node.mutable_meta())[kIgnoreLocksMeta] = "true";
  EXPECT_FALSE(honours_update_lock(node, schema::Job()));
  EXPECT_TRUE(updates_carefully(node, schema::Job()));
}

}  // namespace steppe::model::verdict_policy_test
