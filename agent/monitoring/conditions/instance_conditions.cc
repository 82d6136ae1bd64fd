#include "agent/monitoring/conditions/instance_conditions.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/fleets/fleet.h"
#include "agent/model/agent_ports.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/schedule/hours.h"
#include "agent/model/schedule/pause.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/core.h"
#include "agent/state/edge/edge_nodes.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

// An allocation may download for this long before it counts as missing.
constexpr Duration kMaxPendingTime = std::chrono::minutes(10);

struct GroupCount {
  int64_t present = 0;
  std::string stuck_alloc;
};

std::map<std::string_view, GroupCount> count_instances(const JobInstances& instances, WallTime now, Findings& out) {
  std::map<std::string_view, GroupCount> counts;
  for (const state::AllocView& alloc : instances.allocs) {
    if (alloc.terminal()) continue;

    const bool is_stuck = alloc.client_status() == state::ClientStatus::kPending &&
                          !out.before(now, {alloc.modify_time() + kMaxPendingTime.count()}) &&
                          !state::is_on_edge(instances.snapshot, alloc);
    GroupCount& count = counts[alloc.task_group()];
    if (is_stuck) count.stuck_alloc = alloc.id().text();
    else ++count.present;
  }
  return counts;
}

// Says why the job's newest evaluation has placed nothing, if it has failed or has not run.
std::optional<Diagnosis> why_not_evaluated(const JobInstances& instances) {
  const steps::Named name{instances.job.ns(), instances.job.id()};
  std::optional<state::EvalView> newest;
  for (const state::EvalView& eval : instances.snapshot.evals_by_job(instances.job.ns(), instances.job.id())) {
    if (eval.status() == state::EvalStatus::kBlocked) continue;
    if (!newest || eval.modify_index() > newest->modify_index()) newest = eval;
  }

  if (newest && newest->status() == state::EvalStatus::kFailed) {
    return Diagnosis{"its evaluation has failed: " + newest->decode().status_description(),
                     "try again with " + steps::evaluate_job(name) + ". If it fails again, read the leader's log"};
  }
  if (newest && newest->status() == state::EvalStatus::kPending && newest->decode().wait_until() == 0) {
    return Diagnosis{"its evaluation has not run yet",
                     "if the scheduler is paused, resume it with " +
                         steps::resume_scheduler(server::scheduler_config(instances.snapshot))};
  }
  return std::nullopt;
}

// A deployment adds instances step by step, and a fleet's devices may run other versions. Both have their own conditions.
bool may_lack_instances(const JobInstances& instances) {
  const auto deployment = instances.snapshot.latest_deployment(instances.job.ns(), instances.job.id());
  return (deployment && deployment->status() == state::DeploymentStatus::kRunning) ||
         fleets::Fleet::of(instances.snapshot, instances.spec).has_value();
}

// The groups that have fewer instances than their count. A system job has no count, so any of its groups may be short.
std::vector<const schema::TaskGroup*> short_groups(const JobInstances& instances,
                                                   std::map<std::string_view, GroupCount>& counts) {
  const schema::Job& spec = instances.spec;
  const schema::JobSummary summary = instances.job.summary();

  std::vector<const schema::TaskGroup*> groups;
  for (const schema::TaskGroup& group : spec.task_groups()) {
    int64_t& present = counts[group.name()].present;
    const auto ended = summary.summary().find(group.name());
    if (ended != summary.summary().end() && (spec.type() == "batch" || model::runs_once(spec, group)))
      present += ended->second.complete() + ended->second.failed();

    if (spec.type().starts_with("sys") || present < group.count()) groups.push_back(&group);
  }
  return groups;
}

}  // namespace

void examine_missing_instances(const JobInstances& instances, const std::set<std::string>& explained, WallTime now,
                               Findings& out) {
  std::map<std::string_view, GroupCount> counts = count_instances(instances, now, out);
  std::vector<const schema::TaskGroup*> groups = short_groups(instances, counts);
  std::erase_if(groups, [&](const schema::TaskGroup* group) { return explained.contains(group->name()); });
  if (groups.empty()) return;

  const steps::Named name{instances.job.ns(), instances.job.id()};
  const bool has_count = !instances.spec.type().starts_with("sys");
  std::optional<Diagnosis> of_job = why_not_evaluated(instances);
  if (!of_job && has_count && !may_lack_instances(instances)) {
    of_job = Diagnosis{"no more are being placed",
                       "see " + steps::job_status(name) + ", or place them with " + steps::reschedule_job(name)};
  }

  for (const schema::TaskGroup* group : groups) {
    const GroupCount& count = counts[group->name()];
    std::optional<Diagnosis> why = of_job;
    if (!count.stuck_alloc.empty()) {
      why = Diagnosis{"an allocation has been pending for over ten minutes",
                      "see " + steps::alloc_status({instances.job.ns(), count.stuck_alloc}), count.stuck_alloc};
    }
    if (!why) continue;

    const std::string lack = has_count ? std::format("has {} of {}", count.present, counted(group->count(), "instance"))
                                       : "may be missing on some nodes";
    why->cause = std::format("group \"{}\" {}: {}", group->name(), lack, why->cause);
    out.add(kInstancesMissing, group->name(), *why);
  }
}

void examine_reserved_ports(const JobInstances& instances, Findings& out) {
  std::map<std::string_view, std::set<std::string, std::less<>>> static_ports;  // by group
  for (const schema::TaskGroup& group : instances.spec.task_groups()) {
    if (group.networks().empty()) continue;

    const schema::NetworkResource network = model::network_on_node(instances.spec, group).value_or(group.networks(0));
    for (const schema::Port& port : network.reserved_ports())
      static_ports[group.name()].insert(std::to_string(port.value()));
  }
  if (static_ports.empty()) return;

  for (const state::AllocView& alloc : instances.allocs) {
    const auto ports = static_ports.find(alloc.task_group());
    if (alloc.terminal() || ports == static_ports.end()) continue;
    const auto node = instances.snapshot.node(alloc.node_id());
    if (!node) continue;

    for (const std::string_view port : split(state::node_attribute(*node, model::kAgentPortsAttribute), ',')) {
      if (!ports->second.contains(port)) continue;
      out.add(
          kPortReserved, std::format("{}/{}", alloc.task_group(), port),
          {std::format("node {} reserves port {} for its agent, so the allocation {} runs on but cannot be replaced",
                       node->name(), port, alloc.name()),
           "give the job another port, or add this one to the node's client option `port.allowlist`",
           alloc.id().text()});
    }
  }
}

void examine_schedules(const schema::Job& job, Findings& out) {
  const auto ignored = std::ranges::find_if(job.task_groups(), [](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.tasks(), model::has_schedule) && !model::keeps_hours(group);
  });
  if (ignored == job.task_groups().end()) return;

  out.add(kScheduleIgnored, "",
          {std::format("group \"{}\" has a `schedule` block, and runs at all hours", ignored->name()),
           "run the job's file again, which restarts no task"});
}

bool has_paused_instance(const state::Snapshot& snapshot, const Subject& job) {
  const auto is_paused = [](const state::AllocView& alloc) {
    return !alloc.terminal() && model::has_paused_task(alloc.decode(state::WithJob::kNo));
  };
  return std::ranges::any_of(snapshot.allocs_by_job(job.space, job.id, state::Incarnation::kCurrent), is_paused);
}

}  // namespace steppe::conditions
