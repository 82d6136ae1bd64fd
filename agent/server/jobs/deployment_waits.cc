#include "agent/server/jobs/deployment_waits.h"

#include <algorithm>
#include <format>

#include "agent/model/next_version.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::server {
namespace {

void add_preparation(const schema::Allocation& alloc, const schema::Deployment& deployment, DeploymentWaits& waits) {
  using Stage = model::UpdateReport::Stage;
  const auto group = deployment.task_groups().find(alloc.task_group());
  if (group == deployment.task_groups().end() || model::asked_version(alloc) != deployment.job_version()) return;

  const auto report = model::update_report(alloc);
  const bool answered = report && report->version == deployment.job_version();
  if (!answered || report->stage != Stage::kReady) waits.excused = true;
  if (!answered || report->stage != Stage::kFailed) return;

  waits.failure = std::format("Failed due to a download on node {}: {}", alloc.node_name(), report->message);
  waits.rollback = waits.rollback || group->second.auto_revert();
}

// The node may have gone back by itself, and must not get the same version again until the progress deadline.
void add_edge_verdict(const schema::Allocation& alloc, const schema::Deployment& deployment, DeploymentWaits& waits) {
  const auto group = deployment.task_groups().find(alloc.task_group());
  if (group == deployment.task_groups().end() || !group->second.auto_revert()) return;
  if (!alloc.deployment_status().has_healthy() || alloc.deployment_status().healthy()) return;

  waits.failure = std::format("Failed due to an unhealthy allocation on edge node {}", alloc.node_name());
  waits.rollback = true;
}

bool has_unhealthy_allocs(const schema::Deployment& deployment) {
  return std::ranges::any_of(deployment.task_groups(),
                             [](const auto& group) { return group.second.unhealthy_allocs() > 0; });
}

}  // namespace

DeploymentWaits deployment_waits(const state::Snapshot& snapshot, const schema::Deployment& deployment) {
  const bool update_has_failures = deployment.job_version() > 0 && has_unhealthy_allocs(deployment);

  DeploymentWaits waits;
  for (const state::AllocView& view :
       snapshot.allocs_by_job(deployment.namespace_(), deployment.job_id(), state::Incarnation::kAny)) {
    if (update_has_failures && view.job().type() == state::JobType::kService && state::is_on_edge(snapshot, view) &&
        view.deployment_id().text() == deployment.id())
      add_edge_verdict(view.decode(state::WithJob::kNo), deployment, waits);
    if (view.terminal() || view.job().create_index() != deployment.job_create_index()) continue;

    const bool behind = view.job().version() < deployment.job_version();
    if (behind && state::has_alloc_states(view)) add_preparation(view.decode(state::WithJob::kNo), deployment, waits);
    if (waits.excused || !state::is_on_edge(snapshot, view)) continue;

    // The deployment of a system job ends without the nodes that are away.
    if (behind)
      waits.excused =
          view.client_status() == state::ClientStatus::kUnknown && view.job().type() == state::JobType::kService;
    else
      waits.excused = view.deployment_id().text() == deployment.id() &&
                      !view.decode(state::WithJob::kNo).deployment_status().has_healthy();
  }
  return waits;
}

bool is_stuck_at_download(const state::Snapshot& snapshot, const state::JobView& job) {
  using Stage = model::UpdateReport::Stage;
  const auto deployment = snapshot.latest_deployment(job.ns(), job.id());
  const bool failed_while_healthy = deployment && deployment->job_version() == job.version() &&
                                    deployment->status() == state::DeploymentStatus::kFailed &&
                                    !has_unhealthy_allocs(deployment->decode());

  for (const state::AllocView& view : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {
    if (view.terminal() || view.job().version() >= job.version() || !state::has_alloc_states(view)) continue;
    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    if (model::asked_version(alloc) != job.version()) continue;

    // An agent forgets its report when it restarts, and a job may have no deployments, so either of the two is enough.
    const auto report = model::update_report(alloc);
    if (failed_while_healthy || (report && report->version == job.version() && report->stage == Stage::kFailed))
      return true;
  }
  return false;
}

}  // namespace steppe::server
