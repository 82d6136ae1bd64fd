#include "agent/scheduler/update_order.h"

#include <algorithm>
#include <map>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/start_order.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {
namespace {

// A group that is only updated in place has to earn its health again, and runs all the while.
bool is_being_replaced(const ReconcileInput& input, const schema::Deployment& deployment, const std::string& name) {
  const auto state = deployment.task_groups().find(name);
  const schema::TaskGroup* group = model::find_group(*input.job, name);
  if (state == deployment.task_groups().end() || group == nullptr) return false;

  const bool canarying = state->second.desired_canaries() > 0 && !state->second.promoted();
  if (state->second.healthy_allocs() >= (canarying ? state->second.desired_canaries() : state->second.desired_total()))
    return false;

  // A new deployment has no index yet.
  const auto goes_on = [&](const JobAlloc& item) {
    const schema::Allocation& alloc = *item.alloc;
    if (alloc.task_group() != name || model::terminal(alloc) || item.job == nullptr) return false;
    const bool is_older = deployment.create_index() == 0 || alloc.create_index() < deployment.create_index();
    return is_older && input.update_kind(item, *group) != model::UpdateKind::kDestructive;
  };
  return std::ranges::count_if(input.allocs, goes_on) < group->count();
}

}  // namespace

void hold_ordered_updates(const ReconcileInput& input, ReconcileResult& result) {
  const schema::Deployment* deployment = result.new_deployment ? &result.deployment : input.deployment;
  if (result.destructive.empty() || deployment == nullptr || !deployment_active(*deployment)) return;
  if (deployment->job_version() != input.job->version()) return;

  const auto holds_up = [&](const model::GroupDependency& one) {
    return !one.optional && is_being_replaced(input, *deployment, one.group);
  };
  std::map<std::string, bool> held;
  for (const schema::TaskGroup& group : input.job->task_groups())
    held[group.name()] = std::ranges::any_of(model::dependencies_of(group), holds_up);

  std::erase_if(result.destructive, [&](const DestructiveAsk& ask) { return held.at(ask.place.group); });
}

}  // namespace steppe::scheduler
