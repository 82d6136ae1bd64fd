#include "agent/model/standby/standby_policy.h"

#include <algorithm>
#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr Duration kDefaultFailoverLease = std::chrono::seconds(30);
constexpr Duration kLeastDefaultLoss = std::chrono::minutes(2);

Result<> check_group_standby(const schema::Job& job, const schema::TaskGroup& group) {
  STEPPE_TRY(const StandbyPolicy policy, parse_standby_policy(job, group));
  if (job.type() != "service" && policy.is_automatic())
    return {Code::kInvalid,
            std::format("only a service fails over by itself: remove meta {}", job_settings::kFailover.key)};

  // A task that is cut off writes until its lease ends, and its copy may be an interval old by then.
  if (policy.max_loss && policy.lease && *policy.max_loss < policy.interval + *policy.lease) {
    return {Code::kInvalid,
            std::format("meta {} cannot be kept: a failover may lose the interval of {} and the lease of {}. Raise it "
                        "to {}, or shorten those",
                        job_settings::kFailoverLoss.key, format_duration(policy.interval),
                        format_duration(*policy.lease), format_duration(policy.interval + *policy.lease))};
  }
  if (!policy.overlaps) return {};

  if (group.count() > 1 || job_settings::kTogether.of(job).is_on())
    return {Code::kInvalid, std::format("meta {} = \"overlap\" is for one instance that stays together with no other",
                                        job_settings::kFailover.key)};
  if (job_settings::kFailoverLoss.of(job, group).duration)
    return {Code::kInvalid, std::format("meta {} = \"overlap\" has no limit on loss: remove {}",
                                        job_settings::kFailover.key, job_settings::kFailoverLoss.key)};
  return {};
}

}  // namespace

Result<StandbyPolicy> parse_standby_policy(const schema::Job& job, const schema::TaskGroup& group) {
  StandbyPolicy policy;
  const job_settings::Value standby = job_settings::kStandby.of(job, group);
  if (standby.is_given) policy.wanted = standby.on.value_or(true);
  policy.interval = standby.duration.value_or(policy.interval);
  policy.max_pause = job_settings::kStandbyPause.of(job, group).duration.value_or(policy.max_pause);

  const job_settings::Value failover = job_settings::kFailover.of(job, group);
  const job_settings::Value loss = job_settings::kFailoverLoss.of(job, group);
  if (failover.word == "manual" && !failover.is_given && loss.is_given)
    return Error(Code::kInvalid, std::format("meta {} limits automatic failovers: set {} too",
                                             job_settings::kFailoverLoss.key, job_settings::kFailover.key));
  if (failover.word == "manual") return policy;
  if (!policy.wanted.value_or(true))
    return Error(Code::kInvalid, std::format("meta {} needs a standby copy, which {} turns off",
                                             job_settings::kFailover.key, job_settings::kStandby.key));

  policy.wanted = true;
  policy.overlaps = failover.word == "overlap";
  if (policy.overlaps) return policy;

  policy.lease = failover.duration.value_or(kDefaultFailoverLease);
  if (loss.word == "any") return policy;

  policy.max_loss =
      loss.duration.value_or(std::max({3 * policy.interval, 2 * policy.interval + *policy.lease, kLeastDefaultLoss}));
  if (*policy.max_loss < 2 * policy.interval)
    return Error(Code::kInvalid, std::format("meta {} must be at least two intervals of {}: raise it, or lower that",
                                             job_settings::kFailoverLoss.key, job_settings::kStandby.key));
  return policy;
}

StandbyPolicy standby_policy(const schema::Job& job, const schema::TaskGroup& group) {
  const StandbyPolicy policy = parse_standby_policy(job, group).value_or(StandbyPolicy());
  return job.type() == "service" || !policy.is_automatic() ? policy : StandbyPolicy();
}

Result<> check_standby_policies(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    const Result<> checked = check_group_standby(job, group);
    if (!checked.ok()) return checked.error().wrap(std::format("group \"{}\"", group.name()));
  }
  return {};
}

}  // namespace steppe::model
