#include "agent/server/jobs/deployment_waits.h"

#include <format>

#include "agent/model/next_version.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/state/edge_nodes.h"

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

}  // namespace

DeploymentWaits deployment_waits(const state::Snapshot& snapshot, const schema::Deployment& deployment) {
  DeploymentWaits waits;
  for (const state::AllocView& view :
       snapshot.allocs_by_job(deployment.namespace_(), deployment.job_id(), state::Incarnation::kAny)) {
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

}  // namespace steppe::server
