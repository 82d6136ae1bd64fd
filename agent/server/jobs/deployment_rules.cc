#include "agent/server/jobs/deployment_rules.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/reschedule.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/task_download.h"

namespace steppe::server {

using Act = DeploymentVerdict::Act;

namespace {

bool unhealthy(const schema::Allocation& alloc) {
  return alloc.has_deployment_status() && alloc.deployment_status().has_healthy() && !alloc.deployment_status().healthy();
}

// A group has what it needs for now: its canaries while they are not promoted, else all of it.
bool enough_healthy(const schema::DeploymentState& group) {
  const bool canarying = group.desired_canaries() > 0 && !group.promoted();
  return group.healthy_allocs() >= (canarying ? group.desired_canaries() : group.desired_total());
}

void fail(DeploymentVerdict& verdict, std::string_view why, bool rollback) {
  if (verdict.act != Act::kFail) verdict.description = why;
  verdict.act = Act::kFail;
  verdict.rollback = verdict.rollback || rollback;
}

void judge_alloc(const DeploymentLook& look, const schema::Allocation& alloc, DeploymentVerdict& verdict) {
  const auto group = look.deployment->task_groups().find(alloc.task_group());
  if (group == look.deployment->task_groups().end() || !alloc.has_deployment_status()) return;
  const uint64_t changed = alloc.deployment_status().modify_index();
  if (changed > look.seen_index && alloc.deployment_status().has_healthy()) {
    verdict.seen_index = std::max(verdict.seen_index, changed);
    // A healthy canary lets nothing go on: its promotion does, which has an evaluation of its own.
    // The groups that wait for its group are the exception.
    const bool waits = alloc.deployment_status().canary() && !unhealthy(alloc) && !group->second.promoted() &&
                       !model::others_wait_for(*look.job, alloc.task_group());
    if (verdict.act == Act::kNone && !waits) verdict.act = Act::kEvaluate;
  }
  if (!unhealthy(alloc) || look.devices_decide) return;
  const schema::DeploymentState& state = group->second;
  // With Docker's life cycle the node has tried again already, and a replacement would run on the same node.
  if (state.progress_deadline() == 0 || (model::has_docker_life_cycle(*look.job) && look.job->type() == "service")) {
    fail(verdict, kDeploymentFailedAllocs, state.auto_revert());
    return;
  }
  if (!alloc.next_allocation().empty() || alloc.desired_status() != "run" || alloc.desired_transition().reschedule()) return;
  const schema::TaskGroup* task_group = model::find_group(*look.job, alloc.task_group());
  if (task_group == nullptr) return;
  const schema::ReschedulePolicy& policy = task_group->reschedule_policy();
  const schema::RescheduleTracker* tracker = alloc.has_reschedule_tracker() ? &alloc.reschedule_tracker() : nullptr;
  if (!model::reschedule_enabled(policy) || !model::attempts_left(policy, tracker, look.wall)) {
    fail(verdict, kDeploymentFailedAllocs, state.auto_revert());
    return;
  }
  verdict.reschedule.push_back(alloc.id());
}

// A group's time begins when those that it waits for are healthy. Until then their deadlines count.
std::optional<MonoTime> due_after_dependencies(const DeploymentLook& look, const std::string& name) {
  std::optional<MonoTime> due = look.progress->due(name);
  const schema::TaskGroup* group = due ? model::find_group(*look.job, name) : nullptr;
  if (group == nullptr) return due;

  const auto& states = look.deployment->task_groups();
  for (const model::GroupDependency& dependency : model::dependencies_of(*group)) {
    const auto other = states.find(dependency.group);
    const std::optional<MonoTime> others_due = look.progress->due(dependency.group);
    if (other == states.end() || !others_due) continue;
    if (!enough_healthy(other->second)) return std::nullopt;

    const Duration longer(states.at(name).progress_deadline() - other->second.progress_deadline());
    due = std::max(*due, *others_due + longer);
  }
  return due;
}

void judge_progress(const DeploymentLook& look, DeploymentVerdict& verdict) {
  for (const auto& [name, group] : look.deployment->task_groups()) {
    const std::optional<MonoTime> due = due_after_dependencies(look, name);
    if (!due || enough_healthy(group)) continue;
    if (*due <= look.now) {
      fail(verdict, kDeploymentProgressDeadline, group.auto_revert());
    } else if (!verdict.deadline || *due < *verdict.deadline) {
      verdict.deadline = due;
    }
  }
}

bool auto_promotable(const schema::Deployment& deployment) {
  if (deployment.status() == "paused") return false;
  for (const auto& [name, group] : deployment.task_groups()) {
    if (group.desired_canaries() == 0 || group.promoted()) continue;
    if (!group.auto_promote() || group.placed_canaries_size() < group.desired_canaries() || group.healthy_allocs() < group.desired_canaries()) return false;
  }
  return true;
}

}  // namespace

void ProgressClock::look(const schema::Deployment& deployment, MonoTime now) {
  if (deployment.status() == "paused") {
    groups_.clear();
    return;
  }
  for (const auto& [name, group] : deployment.task_groups()) {
    if (group.progress_deadline() == 0 || group.require_progress_by() == 0) continue;
    const auto [at, first] = groups_.try_emplace(name);
    Seen& seen = at->second;
    if (first || group.require_progress_by() != seen.required_by || group.healthy_allocs() > seen.healthy) seen.due = now + Duration(group.progress_deadline());
    seen.required_by = group.require_progress_by();
    seen.healthy = group.healthy_allocs();
  }
}

void ProgressClock::look_at_downloads(const schema::Deployment& deployment,
                                      const std::vector<const schema::Allocation*>& allocs, MonoTime now) {
  const std::map<std::string, uint64_t> before = std::exchange(download_stamps_, {});
  for (const schema::Allocation* alloc : allocs) {
    const bool is_undecided = alloc->desired_status() == "run" && !alloc->deployment_status().has_healthy();
    const uint64_t stamp = is_undecided ? schema::download_stamp(*alloc) : 0;
    if (stamp == 0) continue;

    download_stamps_[alloc->id()] = stamp;
    if (const auto known = before.find(alloc->id()); known != before.end() && known->second == stamp) continue;

    const auto seen = groups_.find(alloc->task_group());
    const auto group = deployment.task_groups().find(alloc->task_group());
    if (seen == groups_.end() || group == deployment.task_groups().end()) continue;
    if (group->second.unhealthy_allocs() <= group->second.desired_total())
      seen->second.due = now + Duration(group->second.progress_deadline());
  }
}

std::optional<MonoTime> ProgressClock::due(const std::string& group) const {
  const auto at = groups_.find(group);
  return at == groups_.end() ? std::nullopt : std::optional(at->second.due);
}

bool needs_promotion(const schema::Deployment& deployment) {
  return std::ranges::any_of(deployment.task_groups(), [](const auto& group) { return group.second.desired_canaries() > 0 && !group.second.promoted(); });
}

DeploymentVerdict judge_deployment(const DeploymentLook& look) {
  DeploymentVerdict verdict{.seen_index = look.seen_index};
  const std::string& status = look.deployment->status();
  if (status == "failed" || status == "successful" || status == "cancelled") return verdict;
  for (const schema::Allocation* alloc : look.allocs) judge_alloc(look, *alloc, verdict);
  judge_progress(look, verdict);
  if (verdict.act == Act::kFail) {
    verdict.reschedule.clear();
    return verdict;
  }
  if (needs_promotion(*look.deployment) && auto_promotable(*look.deployment)) verdict.act = Act::kPromote;
  if (!verdict.reschedule.empty() && verdict.act == Act::kNone) verdict.act = Act::kEvaluate;
  return verdict;
}

Rollback choose_rollback(std::string_view why, const schema::Job& current, const std::vector<schema::Job>& versions) {
  const auto stable = std::ranges::find_if(versions, [](const schema::Job& job) { return job.stable(); });
  if (stable == versions.end()) return {nullptr, std::format("{} - no stable job version to auto revert to", why)};
  schema::Job reverted = *stable;
  model::pin_former_images(current, reverted);
  if (!model::spec_changed(current, *stable) || !model::spec_changed(current, reverted)) {
    return {nullptr, std::format("{} - not rolling back to stable job version {} as current job has same specification", why, stable->version())};
  }
  return {&*stable, std::format("{} - rolling back to job version {}", why, stable->version())};
}

}  // namespace steppe::server
