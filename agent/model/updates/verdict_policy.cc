#include "agent/model/updates/verdict_policy.h"

#include <algorithm>
#include <format>

#include "agent/model/edge.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::model {
namespace {

using Scope = VerdictPolicy::Scope;

}  // namespace

Result<VerdictPolicy> parse_verdict_policy(const schema::Job& job) {
  const job_settings::Value limit = job_settings::kMaxFailures.of(job), verdict = job_settings::kVerdict.of(job);
  VerdictPolicy policy{.max_failures = limit.number, .is_percentage = limit.is_percentage};
  if (limit.is_given || verdict.is_given) policy.scope = verdict.word == "job" ? Scope::kJob : Scope::kDevice;

  if (policy.scope == Scope::kJob && policy.max_failures)
    return Error(Code::kInvalid, std::format(R"(meta {} needs {} = "device")", job_settings::kMaxFailures.key,
                                             job_settings::kVerdict.key));
  if (policy.scope == Scope::kDevice && !can_judge_devices(job)) {
    return Error(Code::kInvalid,
                 std::format("only a system job, or a service without canaries, has a verdict for each device: "
                             "remove meta {} and {}",
                             job_settings::kVerdict.key, job_settings::kMaxFailures.key));
  }
  return policy;
}

VerdictPolicy verdict_policy(const schema::Job& job) { return parse_verdict_policy(job).value_or(VerdictPolicy()); }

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
