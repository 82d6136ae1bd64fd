#include "agent/model/standby/standby_policy.h"

#include <gmock/gmock.h>

#include "agent/model/settings/job_settings.h"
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
  EXPECT_EQ(policy_of(job_with({{job_settings::kStandby.key, "on"}}, {{job_settings::kStandby.key, " Off "}})).wanted,
            false);

  const StandbyPolicy policy =
      policy_of(job_with({{job_settings::kStandby.key, "1m"}}, {{job_settings::kStandbyPause.key, "2s"}}));
  EXPECT_EQ(policy.wanted, true);
  EXPECT_EQ(policy.interval, 1min);
  EXPECT_EQ(policy.max_pause, 2s);
  EXPECT_EQ(policy.lease, std::nullopt);
}

TEST(StandbyPolicy, AutomaticFailoverAsksForACopyAndALease) {
  EXPECT_EQ(policy_of(job_with({{job_settings::kFailover.key, "auto"}})).wanted, true);
  EXPECT_EQ(policy_of(job_with({{job_settings::kFailover.key, "auto"}})).lease, 30s);
  EXPECT_EQ(policy_of(job_with({{job_settings::kFailover.key, "8s"}})).lease, 8s);
  EXPECT_EQ(
      policy_of(job_with({{job_settings::kFailover.key, "auto"}}, {{job_settings::kFailover.key, "manual"}})).lease,
      std::nullopt);
}

TEST(StandbyPolicy, WhatCouldNotBeActedOnIsRefused) {
  schema::Job batch = job_with({{job_settings::kFailover.key, "auto"}});
  batch.set_type("batch");

  const std::pair<schema::Job, const char*> cases[] = {
      {job_with({{job_settings::kFailover.key, "auto"}, {job_settings::kStandby.key, "off"}}), "needs a standby copy"},
      {job_with({{job_settings::kFailover.key, "overlap"}, {job_settings::kFailoverLoss.key, "1h"}}),
       "no limit on loss"},
      {job_with({{job_settings::kFailover.key, "overlap"}, {job_settings::kTogether.key, "on"}}),
       "is for one instance"},
      {batch, "only a service"}};
  for (const auto& [job, error] : cases) {
    const Result<> checked = check_standby_policies(job);
    ASSERT_FALSE(checked.ok()) << error;
    EXPECT_THAT(checked.error().message(), testing::HasSubstr(error));
    EXPECT_EQ(policy_of(job).lease, std::nullopt);
  }
}

TEST(StandbyPolicy, TheLimitOnLossFollowsTheInterval) {
  using job_settings::kFailover, job_settings::kFailoverLoss, job_settings::kStandby;
  EXPECT_EQ(policy_of(job_with({{kFailover.key, "auto"}})).max_loss, std::chrono::minutes(15));
  EXPECT_EQ(policy_of(job_with({{kFailover.key, "auto"}, {kStandby.key, "5s"}})).max_loss, std::chrono::minutes(2));
  EXPECT_FALSE(check_standby_policies(job_with({{kFailover.key, "auto"}, {kFailoverLoss.key, "9m"}})).ok());
  EXPECT_FALSE(check_standby_policies(job_with({{kFailoverLoss.key, "1h"}})).ok());
}

TEST(StandbyPolicy, ALimitThatTheLeaseCannotKeepIsRefused) {
  using job_settings::kFailover, job_settings::kFailoverLoss, job_settings::kStandby;
  const auto with_limit = [](const char* limit) {
    return check_standby_policies(
        job_with({{kFailover.key, "30s"}, {kStandby.key, "10s"}, {kFailoverLoss.key, limit}}));
  };
  EXPECT_THAT(with_limit("20s").error().message(), testing::HasSubstr("Raise it to 40s"));
  EXPECT_TRUE(with_limit("40s").ok());
}

}  // namespace
}  // namespace steppe::model
