#include "agent/model/updates/verdict_policy.h"

#include <gmock/gmock.h>

#include "agent/model/edge.h"
#include "agent/model/settings/job_settings.h"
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
  const VerdictPolicy number = verdict_policy(job_with(job_settings::kMaxFailures.key, " 3 "));
  EXPECT_EQ(number.max_failures, 3U);
  EXPECT_FALSE(number.is_percentage);
  EXPECT_EQ(number.scope, VerdictPolicy::Scope::kDevice);

  EXPECT_TRUE(verdict_policy(job_with(job_settings::kMaxFailures.key, "5 %")).is_percentage);
}

TEST(VerdictPolicy, WhatCannotTakeEffectIsRefused) {
  EXPECT_THAT(parse_verdict_policy(job_with(job_settings::kVerdict.key, "device", "batch")).error().message(),
              HasSubstr("only a"));

  schema::Job job = job_with(job_settings::kVerdict.key, "job");
  (*job.mutable_meta())[job_settings::kMaxFailures.key] = "1";
  EXPECT_THAT(parse_verdict_policy(job).error().message(), HasSubstr("needs steppe_verdict"));
}

TEST(VerdictPolicy, LocksCountOnEdgeNodesAndForJobsThatAsk) {
  schema::Node node;
  EXPECT_FALSE(honours_update_lock(node, schema::Job()));
  EXPECT_TRUE(honours_update_lock(node, job_with(job_settings::kVerdict.key, "Device")));

  describe_edge({.enabled = true}, node);
  EXPECT_TRUE(honours_update_lock(node, job_with(job_settings::kVerdict.key, "job")));

  (*node.mutable_meta())[kIgnoreLocksMeta] = "true";
  EXPECT_FALSE(honours_update_lock(node, schema::Job()));
  EXPECT_TRUE(updates_carefully(node, schema::Job()));
}

}  // namespace steppe::model::verdict_policy_test
