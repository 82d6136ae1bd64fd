#include "agent/model/standby/standby_policy.h"

#include <gmock/gmock.h>

#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

using namespace std::chrono_literals;
using Meta = std::map<std::string, std::string>;

schema::Job job_with(const Meta& of_job, const Meta& of_group = {}) {
  schema::Job job;
  job.set_type("service");
  job.mutable_meta()->insert(of_job.begin(), of_job.end());
  job.add_task_groups()->set_name("g");
  job.mutable_task_groups(0)->mutable_meta()->insert(of_group.begin(), of_group.end());
  return job;
}

StandbyPolicy policy_of(const schema::Job& job) { return standby_policy(job, job.task_groups(0)); }

TEST(StandbyPolicy, AGroupsKeysWinOverItsJobs) {
  EXPECT_EQ(policy_of(job_with({})).wanted, std::nullopt);
  EXPECT_EQ(policy_of(job_with({{kStandbyKey, "on"}}, {{kStandbyKey, " Off "}})).wanted, false);

  const StandbyPolicy policy = policy_of(job_with({{kStandbyKey, "1m"}}, {{kStandbyPauseKey, "2s"}}));
  EXPECT_EQ(policy.wanted, true);
  EXPECT_EQ(policy.interval, 1min);
  EXPECT_EQ(policy.max_pause, 2s);
  EXPECT_EQ(policy.lease, std::nullopt);
}

TEST(StandbyPolicy, AutomaticFailoverAsksForACopyAndALease) {
  EXPECT_EQ(policy_of(job_with({{kFailoverKey, "auto"}})).wanted, true);
  EXPECT_EQ(policy_of(job_with({{kFailoverKey, "auto"}})).lease, 30s);
  EXPECT_EQ(policy_of(job_with({{kFailoverKey, "8s"}})).lease, 8s);
  EXPECT_EQ(policy_of(job_with({{kFailoverKey, "auto"}}, {{kFailoverKey, "manual"}})).lease, std::nullopt);
}

TEST(StandbyPolicy, WhatCouldNotBeActedOnIsRefused) {
  schema::Job batch = job_with({{kStandbyKey, "on"}}), in_task = job_with({});
  batch.set_type("batch");
  (*in_task.mutable_task_groups(0)->add_tasks()->mutable_meta())[kFailoverKey] = "auto";

  const std::pair<schema::Job, const char*> cases[] = {
      {job_with({{kStandbyKey, "hourly"}}),
       R"(group "g": meta steppe_standby = "hourly" must be "on", "off" or a duration)"},
      {job_with({{kStandbyKey, "1s"}}), "from 5s to 24h"},
      {job_with({{kStandbyPauseKey, "250"}}), "steppe_standby_pause"},
      {job_with({{kFailoverKey, "1s"}}), R"("auto", "manual" or a duration)"},
      {job_with({{kFailoverKey, "auto"}, {kStandbyKey, "off"}}), "needs a standby copy"},
      {batch, "only a service"},
      {in_task, "to its group or job"}};
  for (const auto& [job, error] : cases) {
    const Result<> checked = check_standby_policies(job);
    ASSERT_FALSE(checked.ok()) << error;
    EXPECT_THAT(checked.error().message(), testing::HasSubstr(error));
    EXPECT_EQ(policy_of(job).lease, std::nullopt);
  }
}

}  // namespace
}  // namespace steppe::model
