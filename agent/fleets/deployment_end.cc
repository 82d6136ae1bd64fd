#include "agent/fleets/deployment_end.h"

#include <algorithm>
#include <format>

#include "agent/fleets/turns.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/schema/plan.pb.h"
#include "agent/state/floor/node_floor.h"

namespace steppe::fleets {
namespace {

bool awaits_promotion(const schema::Deployment& deployment) {
  return std::ranges::any_of(deployment.task_groups(), [](const auto& group) {
    return group.second.desired_canaries() > 0 && !group.second.promoted();
  });
}

// A service's evaluation names no node, and gives "".
std::set<std::string> nodes_without_room(const state::Snapshot& snapshot, const schema::Job& job) {
  std::set<std::string> nodes;
  for (const state::EvalView& eval : snapshot.evals_by_job(job.namespace_(), job.id())) {
    if (eval.status() == state::EvalStatus::kBlocked && eval.modify_index() > job.job_modify_index())
      nodes.insert(eval.decode().node_id());
  }
  return nodes;
}

// A system job's deployment ends without the devices that are away, below the floor or without room. A service's waits
// for them.
bool awaits_devices(const state::Snapshot& snapshot, const Fleet& fleet, const schema::Job& job) {
  const bool is_service = job.type() == "service", is_unproven = fleet.tally(job.version()).healthy == 0;
  const auto is_behind = [&](const state::AllocView& alloc) {
    return !alloc.terminal() && alloc.job().version() != job.version();
  };
  const auto has_failed_on_it = [&](const state::AllocView& alloc) {
    return alloc.job().version() == job.version() && has_failed(alloc);
  };

  const std::set<std::string> full = nodes_without_room(snapshot, job);
  if (is_service && (!full.empty() || awaits_scheduler(snapshot, job.namespace_(), job.id()))) return true;

  return std::ranges::any_of(fleet.allocs(), [&](const auto& entry) {
    const auto& [id, allocs] = entry;
    const auto node = snapshot.node(id);
    if (!node || fleet.target(*node) != job.version()) return false;
    if (fleet.is_broken(id) && std::ranges::any_of(allocs, has_failed_on_it)) return false;

    const bool needs_verdict = is_unproven || (is_service && !node->placeable() && !fleet.is_broken(id));
    if (needs_verdict && std::ranges::any_of(allocs, awaits_verdict)) return true;
    const bool takes_updates = node->placeable() && !state::is_below_floor(*node);
    return (is_service || takes_updates) && std::ranges::any_of(allocs, is_behind) && !full.contains(id.text());
  });
}

}  // namespace

bool awaits_scheduler(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id) {
  return std::ranges::any_of(snapshot.evals_by_job(space, job_id), [](const state::EvalView& eval) {
    return eval.status() == state::EvalStatus::kPending && eval.wait_until() == 0;
  });
}

std::optional<DeploymentEnd> judge_deployment_end(const state::Snapshot& snapshot, const Fleet& fleet,
                                                  const schema::Job& job, const state::DeploymentView& deployment) {
  using Status = state::DeploymentStatus;
  const Tally& tally = fleet.tally(job.version());
  if (tally.undecided > 0 || fleet.is_held_up(job.version()) || awaits_promotion(deployment.decode()))
    return std::nullopt;
  if (!devices_trying(snapshot, fleet, job).empty() || awaits_devices(snapshot, fleet, job)) return std::nullopt;

  const uint64_t failed = tally.blamed + tally.excused + tally.unable;
  if (tally.healthy > 0) {
    const std::string except = failed == 0 ? "" : std::format(", except on {} of {} devices", failed, tally.devices);
    return DeploymentEnd{Status::kSuccessful, "Deployment completed successfully" + except};
  }

  // Such a service is rescheduled until its progress deadline.
  const bool may_move = job.type() == "service" && !model::has_docker_life_cycle(job);
  if (may_move || tally.trying + tally.untried > 0 || awaits_scheduler(snapshot, job.namespace_(), job.id()))
    return std::nullopt;
  if (failed > 0)
    return DeploymentEnd{Status::kFailed, "Failed due to unhealthy allocations, or a lack of room, on every device"};
  if (tally.devices > 0) return std::nullopt;
  return DeploymentEnd{Status::kCancelled, "Cancelled because no device is to run this version"};
}

}  // namespace steppe::fleets
