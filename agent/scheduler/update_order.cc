#include "agent/scheduler/update_order.h"

#include <algorithm>
#include <set>

#include "agent/fleets/turns.h"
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

bool is_of_this_version(const ReconcileInput& input, const JobAlloc& item) {
  return item.job != nullptr && item.job->version() == input.job->version() &&
         item.job->create_index() == input.job->create_index();
}

std::set<std::string> groups_failed_for_good(const ReconcileInput& input, const ReconcileResult& result) {
  std::set<const schema::Allocation*> replaced;
  for (const PlacementAsk& ask : result.place) replaced.insert(ask.previous.alloc);

  std::set<std::string> failed;
  for (const JobAlloc& item : input.allocs) {
    const schema::Allocation& alloc = *item.alloc;
    if (alloc.client_status() != "failed" || !is_of_this_version(input, item) || model::server_terminal(alloc))
      continue;

    const bool comes_again = replaced.contains(&alloc) || !alloc.next_allocation().empty() ||
                             !alloc.followup_eval_id().empty() || result.followup_of.contains(alloc.id());
    if (!comes_again) failed.insert(alloc.task_group());
  }
  return failed;
}

}  // namespace

void hold_ordered_updates(const ReconcileInput& input, ReconcileResult& result) {
  const schema::Deployment* deployment = result.new_deployment ? &result.deployment : input.deployment;
  if (result.destructive.empty() || deployment == nullptr || !deployment_active(*deployment)) return;
  if (deployment->job_version() != input.job->version()) return;

  std::set<std::string> all, unsettled;
  for (const schema::TaskGroup& group : input.job->task_groups()) {
    all.insert(group.name());
    for (const model::GroupDependency& one : model::dependencies_of(group)) {
      if (is_being_replaced(input, *deployment, one.group)) unsettled.insert(one.group);
    }
  }

  const std::set<std::string> held = fleets::groups_held_back(*input.job, all, unsettled);
  std::erase_if(result.destructive, [&](const DestructiveAsk& ask) { return held.contains(ask.place.group); });
}

void end_hopeless_waits(const ReconcileInput& input, ReconcileResult& result) {
  if (!input.batch || model::job_stopped(input.job)) return;
  std::set<std::string> ended = groups_failed_for_good(input, result);

  std::set<std::string> hopeless;
  const auto has_ended = [&](const model::GroupDependency& one) { return !one.optional && ended.contains(one.group); };
  for (size_t known = 0; known != ended.size();) {
    known = ended.size();
    for (const schema::TaskGroup& group : input.job->task_groups()) {
      if (std::ranges::none_of(model::dependencies_of(group), has_ended)) continue;
      hopeless.insert(group.name());
      ended.insert(group.name());
    }
  }
  if (hopeless.empty()) return;

  std::erase_if(result.place, [&](const PlacementAsk& ask) { return hopeless.contains(ask.group); });
  for (const JobAlloc& item : input.allocs) {
    const schema::Allocation& alloc = *item.alloc;
    const bool waits =
        alloc.client_status() == "pending" && !model::server_terminal(alloc) && is_of_this_version(input, item);
    const bool is_stopped =
        std::ranges::any_of(result.stop, [&](const StopAsk& ask) { return ask.alloc.alloc == &alloc; });
    if (waits && !is_stopped && hopeless.contains(alloc.task_group()))
      result.stop.push_back({item, model::kAllocWaitsInVain, {}, {}});
  }
}

}  // namespace steppe::scheduler
