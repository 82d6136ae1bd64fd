#include "agent/model/standby/standby_policy.h"

#include <format>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr Duration kDefaultFailoverLease = std::chrono::seconds(30);

struct DurationKey {
  const char* name;
  const char* words;  // what it takes beside a duration
  Duration least, most;
};
constexpr DurationKey kStandbyInterval{kStandbyKey, R"("on", "off" or )", std::chrono::seconds(5),
                                       std::chrono::hours(24)};
constexpr DurationKey kStandbyPause{kStandbyPauseKey, "", std::chrono::milliseconds(10), std::chrono::minutes(1)};
constexpr DurationKey kFailoverLease{kFailoverKey, R"("auto", "manual" or )", std::chrono::seconds(5),
                                     std::chrono::hours(1)};

std::optional<std::string> group_meta_word(const schema::Job& job, const schema::TaskGroup& group, const char* key) {
  for (const auto* meta : {&group.meta(), &job.meta()}) {
    if (const auto found = meta->find(key); found != meta->end()) return lower(trim(found->second));
  }
  return std::nullopt;
}

Result<Duration> duration_of_key(const DurationKey& key, const std::string& text) {
  const Result<Duration> duration = parse_duration(text);
  if (duration.ok() && *duration >= key.least && *duration <= key.most) return *duration;
  return {Code::kInvalid, std::format("meta {} = \"{}\" must be {}a duration from {} to {}", key.name, text, key.words,
                                      format_duration(key.least), format_duration(key.most))};
}

Result<> check_group_standby(const schema::Job& job, const schema::TaskGroup& group) {
  STEPPE_TRY(const StandbyPolicy policy, parse_standby_policy(job, group));
  if (job.type() != "service" && policy.wanted.value_or(false))
    return {Code::kInvalid,
            std::format("only a service has standby copies: remove meta {} and {}", kStandbyKey, kFailoverKey)};

  for (const schema::Task& task : group.tasks()) {
    for (const char* key : {kStandbyKey, kStandbyPauseKey, kFailoverKey}) {
      if (task.meta().contains(key))
        return {Code::kInvalid, std::format("move meta {} from task \"{}\" to its group or job", key, task.name())};
    }
  }
  return {};
}

}  // namespace

Result<StandbyPolicy> parse_standby_policy(const schema::Job& job, const schema::TaskGroup& group) {
  StandbyPolicy policy;
  if (const auto word = group_meta_word(job, group, kStandbyKey)) {
    policy.wanted = *word != "off" && *word != "false";
    if (*policy.wanted && *word != "on" && *word != "true") {
      STEPPE_TRY(policy.interval, duration_of_key(kStandbyInterval, *word));
    }
  }
  if (const auto word = group_meta_word(job, group, kStandbyPauseKey)) {
    STEPPE_TRY(policy.max_pause, duration_of_key(kStandbyPause, *word));
  }

  const std::string failover = group_meta_word(job, group, kFailoverKey).value_or("manual");
  if (failover == "manual") return policy;
  if (!policy.wanted.value_or(true))
    return Error(Code::kInvalid,
                 std::format("meta {} needs a standby copy, which {} turns off", kFailoverKey, kStandbyKey));

  policy.wanted = true;
  policy.lease = kDefaultFailoverLease;
  if (failover != "auto") {
    STEPPE_TRY(policy.lease, duration_of_key(kFailoverLease, failover));
  }
  return policy;
}

StandbyPolicy standby_policy(const schema::Job& job, const schema::TaskGroup& group) {
  return job.type() == "service" ? parse_standby_policy(job, group).value_or(StandbyPolicy()) : StandbyPolicy();
}

Result<> check_standby_policies(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    const Result<> checked = check_group_standby(job, group);
    if (!checked.ok()) return checked.error().wrap(std::format("group \"{}\"", group.name()));
  }
  return {};
}

}  // namespace steppe::model
