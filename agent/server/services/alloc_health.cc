#include "agent/server/services/alloc_health.h"

#include <algorithm>
#include <format>
#include <vector>

#include "agent/model/schedule/pause.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/services/service_rows.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

std::vector<schema::CheckState> reported_checks(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  std::vector<schema::CheckState> out;
  const schema::ServiceSet set = stored_services(snapshot, alloc.id().text()).value_or(schema::ServiceSet());
  for (const schema::ServiceInstance& service : set.services())
    out.insert(out.end(), service.checks().begin(), service.checks().end());
  return out;
}

// This decodes the whole job, which a healthy allocation does not need.
schema::TaskGroup declared_group(const state::AllocView& alloc) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, std::string(alloc.task_group()));
  return group == nullptr ? schema::TaskGroup() : *group;
}

// As in a deployment, a check with `on_update = "ignore"` holds nothing up.
bool is_ignored_check(const schema::TaskGroup& group, const schema::CheckState& state) {
  const auto ignores = [&](const auto& owner) {
    return std::ranges::any_of(owner.services(), [&](const schema::Service& service) {
      return std::ranges::any_of(service.checks(), [&](const auto& check) {
        return check.name() == state.name() && check.on_update() == "ignore";
      });
    });
  };
  return ignores(group) || std::ranges::any_of(group.tasks(), ignores);
}

bool is_poststop_task(const state::AllocView& alloc, const std::string& name) {
  const schema::TaskGroup group = declared_group(alloc);
  const auto task = std::ranges::find(group.tasks(), name, &schema::Task::name);
  return task != group.tasks().end() && task->lifecycle().hook() == "poststop";
}

std::string task_obstacle(const state::AllocView& view, const schema::Allocation& alloc) {
  std::vector<std::string> stopped;
  for (const auto& [task, state] : alloc.task_states()) {
    const bool restarting = state.state() == "pending" && (state.started_at() != 0 || state.restarts() > 0);
    if ((restarting || state.failed()) && !is_poststop_task(view, task)) stopped.push_back(task);
  }

  if (!stopped.empty()) return std::format("task \"{}\" does not run", std::ranges::min(stopped));
  return view.client_status() == state::ClientStatus::kRunning ? "" : "its tasks do not run";
}

std::string check_obstacle(const state::Snapshot& snapshot, const state::AllocView& alloc, Disruption disruption,
                           int64_t expected_checks) {
  std::vector<schema::CheckState> checks = reported_checks(snapshot, alloc);
  const bool registered = std::ssize(checks) >= expected_checks;
  std::erase_if(checks, [](const schema::CheckState& check) { return check.status() != "critical"; });
  if (registered && checks.empty()) return {};

  const schema::TaskGroup group = declared_group(alloc);
  const std::string& judged_by =
      disruption == Disruption::kRestart ? group.update().health_check() : group.migrate().health_check();
  if (judged_by == "task_states") return {};
  if (!registered) return "its services are not registered";

  for (const schema::CheckState& check : checks) {
    if (!is_ignored_check(group, check)) return std::format("its {} check fails", check.type());
  }
  return {};
}

}  // namespace

std::string health_obstacle(const state::Snapshot& snapshot, const state::AllocView& alloc, Disruption disruption,
                            int64_t expected_checks) {
  if (alloc.terminal()) return "it has ended";
  if (alloc.client_status() == state::ClientStatus::kUnknown) return "its node is cut off";

  if (disruption == Disruption::kRollout && alloc.migrate()) return "it is leaving its node";

  const schema::Allocation reported = alloc.decode(state::WithJob::kNo);
  if (model::has_paused_task(reported)) return {};

  if (disruption == Disruption::kRollout) {
    // Outside a deployment, an allocation may never get a verdict.
    if (!alloc.healthy().value_or(alloc.deployment_id().nil())) return "its node has not found it healthy";
  }

  if (std::string obstacle = task_obstacle(alloc, reported); !obstacle.empty()) return obstacle;
  STEPPE_ASSERT(alloc.client_status() == state::ClientStatus::kRunning);
  return check_obstacle(snapshot, alloc, disruption, expected_checks);
}

int64_t count_checks(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  return std::ssize(reported_checks(snapshot, alloc));
}

}  // namespace steppe::server
