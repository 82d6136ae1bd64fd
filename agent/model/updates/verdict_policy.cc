#include "agent/model/updates/verdict_policy.h"

#include <algorithm>
#include <format>

#include "agent/model/edge.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

using Scope = VerdictPolicy::Scope;

Result<> check_keys_are_the_jobs(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const char* key : {kVerdictKey, kMaxFailuresKey}) {
      const auto has_key = [&](const schema::Task& task) { return task.meta().contains(key); };
      if (group.meta().contains(key) || std::ranges::any_of(group.tasks(), has_key))
        return {Code::kInvalid, std::format("move meta {} from group \"{}\" to the job", key, group.name())};
    }
  }
  return {};
}

Result<> read_max_failures(const std::string& value, VerdictPolicy& policy) {
  std::string_view text = trim(value);
  policy.is_percentage = text.ends_with('%');
  if (policy.is_percentage) text = trim(text.substr(0, text.size() - 1));

  const Result<uint64_t> number = parse_uint(text);
  if (!number.ok() || (policy.is_percentage && *number > 100)) {
    return {Code::kInvalid,
            std::format(R"(meta {} = "{}" must be a number of devices or a percentage, like "3" or "5%")",
                        kMaxFailuresKey, value)};
  }
  policy.max_failures = *number;
  return {};
}

}  // namespace

Result<VerdictPolicy> parse_verdict_policy(const schema::Job& job) {
  STEPPE_TRY_VOID(check_keys_are_the_jobs(job));

  VerdictPolicy policy;
  if (const auto found = job.meta().find(kMaxFailuresKey); found != job.meta().end()) {
    STEPPE_TRY_VOID(read_max_failures(found->second, policy));
    policy.scope = Scope::kDevice;
  }

  if (const auto found = job.meta().find(kVerdictKey); found != job.meta().end()) {
    const std::string word = lower(trim(found->second));
    if (word != "device" && word != "job")
      return Error(Code::kInvalid,
                   std::format(R"(meta {} = "{}" must be "device" or "job")", kVerdictKey, found->second));
    policy.scope = word == "job" ? Scope::kJob : Scope::kDevice;
  }

  if (policy.scope == Scope::kJob && policy.max_failures)
    return Error(Code::kInvalid, std::format(R"(meta {} needs {} = "device")", kMaxFailuresKey, kVerdictKey));
  if (policy.scope == Scope::kDevice && !can_judge_devices(job)) {
    return Error(Code::kInvalid,
                 std::format("only a system job, or a service without canaries, has a verdict for each device: "
                             "remove meta {} and {}",
                             kVerdictKey, kMaxFailuresKey));
  }
  return policy;
}

VerdictPolicy verdict_policy(const schema::Job& job) {
  if (!job.meta().contains(kVerdictKey) && !job.meta().contains(kMaxFailuresKey)) return {};
  return parse_verdict_policy(job).value_or(VerdictPolicy());
}

bool can_judge_devices(const schema::Job& job) {
  const auto has_canaries = [](const schema::TaskGroup& group) { return group.update().canary() > 0; };
  return job.type() == "system" || (job.type() == "service" && std::ranges::none_of(job.task_groups(), has_canaries));
}

bool updates_carefully(const schema::Node& node, const schema::Job& job) {
  return is_edge(node) || verdict_policy(job).scope == Scope::kDevice;
}

bool honours_update_lock(const schema::Node& node, const schema::Job& job) {
  const auto ignored = node.meta().find(kIgnoreLocksMeta);
  return updates_carefully(node, job) && (ignored == node.meta().end() || ignored->second != "true");
}

}  // namespace steppe::model
