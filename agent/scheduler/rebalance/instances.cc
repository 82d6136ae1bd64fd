#include "agent/scheduler/rebalance/instances.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/fleets/fleet.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/scheduler/eval_run.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/alloc.pb.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::rebalance {
namespace {

bool has_data(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
              const state::AllocView& alloc) {
  if (!scheduler::has_no_local_data(job, group)) return true;

  model::ConstraintChecker checker;
  const scheduler::HomeRule rule = scheduler::home_rule(snapshot, checker, job, group, alloc.name());
  return rule.binding || !rule.node_id.empty() || !rule.outdated.empty();
}

std::string why_alloc_stays(const state::Snapshot& snapshot, const schema::Job& job, const state::AllocView& alloc) {
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr || alloc.job().version() != job.version()) return "it runs an earlier version of its job";
  if (has_data(snapshot, job, *group, alloc)) return "its data is there";
  if (max_parallel_moves(*group) <= 0) return "its migrate.max_parallel is 0";
  if (alloc.migrate()) return "it is leaving its node already";

  // A replacement would not inherit what `alloc pause` has set.
  const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
  const auto has_pause = [](const auto& task) { return !task.second.paused().empty(); };
  return std::ranges::any_of(whole.task_states(), has_pause) ? "a task is paused, or its schedule is overridden" : "";
}

}  // namespace

std::vector<Instance> live_instances(const state::Snapshot& snapshot, const schema::Job& job, std::string_view group) {
  std::map<std::string, std::vector<state::AllocView>> by_name;
  for (const auto& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (alloc.terminal() || (!group.empty() && alloc.task_group() != group)) continue;

    std::string name = alloc.name();
    if (group.empty()) name = std::format("{}[{}]", job.id(), model::instance_of_alloc(job, name));
    by_name[name].push_back(alloc);
  }

  std::vector<Instance> instances;
  instances.reserve(by_name.size());
  for (auto& [name, allocs] : by_name) instances.push_back({name, std::move(allocs)});
  return instances;
}

std::string why_job_stays(const state::Snapshot& snapshot, const schema::Job& job) {
  // The servers learn of a lock only when a stop already waits for it.
  if (model::verdict_policy(job).scope == model::VerdictPolicy::Scope::kDevice) return "it may hold an update lock";
  if (fleets::Fleet::of(snapshot, job)) return "its job has a version for each device";

  const auto deployment = snapshot.latest_deployment(job.namespace_(), job.id());
  if (deployment && deployment->active()) return "its job is being deployed";
  if (deployment && deployment->status() == state::DeploymentStatus::kFailed) return "its job's deployment has failed";

  if (!model::stays_together(job)) return "";
  const auto is_at_work = [](const state::JobView& child) { return child.status() != state::JobStatus::kDead; };
  if (std::ranges::any_of(snapshot.jobs_by_parent(job.namespace_(), job.id()), is_at_work))
    return "it runs a one-off container";
  const auto is_stateless = [&](const schema::TaskGroup& group) { return scheduler::has_no_local_data(job, group); };
  if (!std::ranges::all_of(job.task_groups(), is_stateless)) return "its data is there";
  if (model::has_docker_networking(job) && model::instance_count(job) == 1) return "its networks are on that node";
  return "";
}

std::string why_instance_stays(const state::Snapshot& snapshot, const schema::Job& job, const Instance& instance) {
  const auto node = snapshot.node(instance.node_id());
  if (node && state::is_edge(*node)) return "it is on an edge node";
  if (!node || node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected)
    return "its node is silent";
  if (node->draining()) return "its node is being drained";

  for (const state::AllocView& alloc : instance.allocs) {
    if (alloc.node_id() != instance.node_id()) return "it is leaving its node already";
    if (std::string why = why_alloc_stays(snapshot, job, alloc); !why.empty()) return why;
  }
  return "";
}

bool is_only_instance(const schema::Job& job, const Instance& instance) {
  return std::ranges::any_of(instance.allocs, [&](const state::AllocView& alloc) {
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    return group == nullptr ||
           std::ranges::count(instance.allocs, alloc.task_group(), &state::AllocView::task_group) >= group->count();
  });
}

int64_t max_parallel_moves(const schema::TaskGroup& group) {
  return group.has_migrate() ? group.migrate().max_parallel() : 1;
}

}  // namespace steppe::rebalance
