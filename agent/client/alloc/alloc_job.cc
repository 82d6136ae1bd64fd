#include "agent/client/alloc/alloc_job.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

TaskRole role_of(const schema::Task& task) {
  TaskRole role{.name = task.name(), .sidecar = task.lifecycle().sidecar(), .leader = task.leader()};
  const std::string& hook = task.lifecycle().hook();
  if (hook == "prestart") role.hook = Hook::kPrestart;
  if (hook == "poststart") role.hook = Hook::kPoststart;
  if (hook == "poststop") role.hook = Hook::kPoststop;
  return role;
}

// Of an `update` or a `migrate` block.
template <class Strategy>
HealthPolicy policy_of_strategy(const Strategy& strategy) {
  HealthPolicy policy;
  policy.manual = strategy.health_check() == "manual";
  policy.by_checks = strategy.health_check() == "checks";
  if (strategy.has_min_healthy_time()) policy.min_healthy_time = Duration(strategy.min_healthy_time());
  if (strategy.has_healthy_deadline()) policy.healthy_deadline = Duration(strategy.healthy_deadline());
  return policy;
}

const schema::TaskGroup& group_or_empty(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group == nullptr ? schema::TaskGroup::default_instance() : *group;
}

}  // namespace

bool desired_to_run(const schema::Allocation& alloc) {
  return alloc.desired_status() == "run" || alloc.desired_status().empty();
}

bool seen_running(const schema::Allocation& alloc) {
  // The scheduler hands on the states of tasks that have completed on another node.
  if (has_completed(alloc)) return true;
  return !alloc.client_status().empty() && alloc.client_status() != "pending";
}

std::string awaited_group(const TaskSnapshot& task) {
  if (task.phase != TaskPhase::kPreparing || task.events.empty()) return "";

  const auto& details = task.events.back().details;
  const auto found = details.find(kWaitsForGroup);
  return found == details.end() ? "" : found->second;
}

std::vector<TaskRole> task_roles(const schema::Allocation& alloc) {
  std::vector<TaskRole> roles;
  for (const schema::Task& task : group_or_empty(alloc).tasks()) {
    TaskRole& role = roles.emplace_back(role_of(task));
    role.may_complete = may_complete(alloc, task);
    role.outlives_main = sidecars_outlive_main(alloc);
  }
  return roles;
}

std::vector<AllocDir::TaskSpec> task_specs(const schema::Allocation& alloc) {
  std::vector<AllocDir::TaskSpec> specs;
  for (const schema::Task& task : group_or_empty(alloc).tasks()) {
    const int64_t secrets_mb = std::max<int64_t>(0, task.resources().secrets_mb());
    specs.push_back({task.name(), Bytes::mib(static_cast<uint64_t>(secrets_mb))});
  }
  return specs;
}

Duration run_limit(const schema::Allocation& alloc) {
  const bool batch = alloc.job().type() == "batch" || alloc.job().type() == "sysbatch";
  return Duration(batch ? group_or_empty(alloc).max_run_duration() : 0);
}

std::optional<HealthPolicy> health_policy(const schema::Allocation& alloc) {
  const schema::TaskGroup& group = group_or_empty(alloc);
  const bool deployed = !alloc.deployment_id().empty() || alloc.update_order().judged_alone();
  if (deployed ? !group.has_update() : !group.has_migrate()) return std::nullopt;

  HealthPolicy policy = deployed ? policy_of_strategy(group.update()) : policy_of_strategy(group.migrate());
  policy.check_deadline = check_deadline(alloc);
  if (must_complete(alloc))
    policy = {.manual = policy.manual,
              .min_healthy_time = {},
              .healthy_deadline = policy.healthy_deadline,
              .by_completion = true};
  return policy;
}

DownloadPace download_pace(const schema::Allocation& alloc, const schema::Node& node) {
  const schema::TaskGroup& group = group_or_empty(alloc);
  Duration deadline = Duration::max();
  for (const int64_t one : {group.update().healthy_deadline(), group.migrate().healthy_deadline()}) {
    if (one > 0) deadline = std::min(deadline, Duration(one));
  }

  using Link = DownloadPace::Link;
  return DownloadPace::of(has_metered_link(node) ? Link::kMetered : Link::kOrdinary, deadline);
}

StoredTask guess_from_server(const schema::Allocation& alloc, const std::string& task) {
  const auto found = alloc.task_states().find(task);
  const schema::TaskState& state =
      found == alloc.task_states().end() ? schema::TaskState::default_instance() : found->second;

  StoredTask guess{.name = task};
  TaskSnapshot& snapshot = guess.snapshot;
  snapshot.phase = state.state() == "dead" ? TaskPhase::kDead : TaskPhase::kStarting;
  snapshot.failed = state.failed();
  snapshot.pause = pause_named(state.paused());
  snapshot.restarts = state.restarts();
  snapshot.attempt = state.restarts() + 1;
  snapshot.started_at = {state.started_at()};
  snapshot.finished_at = {state.finished_at()};

  for (const schema::TaskEvent& event : state.events()) {
    if (snapshot.events.size() < kMaxTaskEvents) snapshot.events.push_back(TaskEvent::from_schema(event));
  }
  return guess;
}

}  // namespace steppe::client
