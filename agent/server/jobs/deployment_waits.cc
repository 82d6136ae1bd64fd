#include "agent/server/jobs/deployment_waits.h"

#include <algorithm>
#include <format>

#include "agent/fleets/fleet.h"
#include "agent/model/schedule/hours.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/updates/protocol.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::server {
namespace {

using UpdateReport = schema::UpdateReport;

// The allocation has an order for the deployment's version, or a stop that its node holds back.
void add_preparation(const state::AllocView& view, const schema::Deployment& deployment, DeploymentWaits& waits) {
  const schema::Allocation alloc = view.decode(state::WithJob::kNo);
  const auto report = model::update_report(alloc);
  const bool answered = report && report->version() == deployment.job_version();
  const auto ordered = model::ordered_version(alloc, view.job().version());
  if (view.terminal() ? !report : ordered != deployment.job_version()) return;

  const bool waits_for_servers =
      answered && (report->stage() == UpdateReport::READY || report->stage() == UpdateReport::DOWNLOADED);
  if (!waits_for_servers) waits.excused = true;
  if (!answered || report->stage() != UpdateReport::FAILED) return;

  waits.failure = std::format("Failed due to a download on node {}: {}", alloc.node_name(), report->message());
  waits.rollback = waits.rollback || std::ranges::any_of(deployment.task_groups(), [&](const auto& group) {
                     return group.second.auto_revert() && (view.terminal() || group.first == alloc.task_group());
                   });
}

// The node may have gone back by itself, and must not get the same version again until the progress deadline.
void add_edge_verdict(const schema::Allocation& alloc, const schema::Deployment& deployment, DeploymentWaits& waits) {
  const auto group = deployment.task_groups().find(alloc.task_group());
  if (group == deployment.task_groups().end() || !group->second.auto_revert()) return;
  if (!alloc.deployment_status().has_healthy() || alloc.deployment_status().healthy()) return;

  waits.failure = std::format("Failed due to an unhealthy allocation on edge node {}", alloc.node_name());
  waits.rollback = true;
}

bool is_paused_before_verdict(const state::AllocView& view, const schema::Deployment& deployment) {
  return !view.terminal() && view.client_status() == state::ClientStatus::kRunning && !view.healthy().has_value() &&
         view.deployment_id().text() == deployment.id() && model::has_paused_task(view.decode(state::WithJob::kNo));
}

bool has_unhealthy_allocs(const schema::Deployment& deployment) {
  return std::ranges::any_of(deployment.task_groups(),
                             [](const auto& group) { return group.second.unhealthy_allocs() > 0; });
}

}  // namespace

DeploymentWaits deployment_waits(const state::Snapshot& snapshot, const schema::Deployment& deployment,
                                 const schema::Job& job) {
  const bool update_has_failures = deployment.job_version() > 0 && has_unhealthy_allocs(deployment);
  const bool has_hours = std::ranges::any_of(job.task_groups(), model::keeps_hours);

  DeploymentWaits waits;
  for (const state::AllocView& view :
       snapshot.allocs_by_job(deployment.namespace_(), deployment.job_id(), state::Incarnation::kAny)) {
    if (update_has_failures && view.job().type() == state::JobType::kService && state::is_on_edge(snapshot, view) &&
        view.deployment_id().text() == deployment.id())
      add_edge_verdict(view.decode(state::WithJob::kNo), deployment, waits);
    if (view.client_terminal() || view.job().create_index() != deployment.job_create_index()) continue;

    const bool behind = view.job().version() < deployment.job_version();
    const bool is_deployed = view.terminal() || deployment.task_groups().contains(std::string(view.task_group()));
    if (behind && is_deployed && state::may_prepare_update(view)) add_preparation(view, deployment, waits);
    if (has_hours && !waits.excused) waits.excused = is_paused_before_verdict(view, deployment);
    if (view.terminal() || waits.excused || !state::is_on_edge(snapshot, view)) continue;

    // The deployment of a system job ends without the nodes that are away.
    if (behind)
      waits.excused =
          view.client_status() == state::ClientStatus::kUnknown && view.job().type() == state::JobType::kService;
    else
      waits.excused = view.deployment_id().text() == deployment.id() &&
                      !view.decode(state::WithJob::kNo).deployment_status().has_healthy();
  }

  const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot, job);
  if (!fleet) return waits;

  // The duty "fleets" ends a system job's deployment when no device is left that could take the version.
  const bool excused = waits.excused || job.type() == "system" || fleet->tally(job.version()).undecided > 0;
  return {.excused = excused, .devices_decide = true};
}

bool is_stuck_at_download(const state::Snapshot& snapshot, const state::JobView& job) {
  const auto deployment = snapshot.latest_deployment(job.ns(), job.id());
  const schema::Job spec = job.decode();
  if (const auto fleet = fleets::Fleet::of(snapshot, spec)) {
    const fleets::Tally& tally = fleet->tally(job.version());
    const auto lacks_files = [&](const auto& entry) {
      return entry.second.failure().version() == job.version() && entry.second.failure().retry_at() != 0;
    };
    if (tally.healthy + tally.trying + tally.untried == 0 || fleet->stopped(job.version()) != nullptr)
      return tally.blamed == 0 && std::ranges::any_of(fleet->records(), lacks_files);
    return false;
  }

  const bool failed_while_healthy = deployment && deployment->job_version() == job.version() &&
                                    deployment->status() == state::DeploymentStatus::kFailed &&
                                    !has_unhealthy_allocs(deployment->decode());

  for (const state::AllocView& view : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {
    if (view.terminal() || view.job().version() >= job.version() || !state::may_prepare_update(view)) continue;
    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    if (model::ordered_version(alloc, view.job().version()) != job.version()) continue;

    // An agent forgets its report when it restarts, and a job may have no deployments, so either of the two is enough.
    const auto report = model::update_report(alloc);
    if (failed_while_healthy ||
        (report && report->version() == job.version() && report->stage() == UpdateReport::FAILED))
      return true;
  }
  return false;
}

}  // namespace steppe::server
