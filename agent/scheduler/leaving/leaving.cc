#include "agent/scheduler/leaving/leaving.h"

#include "agent/model/group_data.h"
#include "agent/model/update_kind.h"
#include "agent/schema/homes.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {

std::set<AllocId> staying_on(const state::Snapshot& snapshot, const NodeId& node) {
  std::set<AllocId> staying;
  const auto row = tables::kNodeStays.find(snapshot, node.text());
  if (!row) return staying;

  for (const std::string& id : row->alloc_ids()) {
    const auto alloc = volumes::find_alloc(snapshot, id);
    if (alloc && !alloc->terminal() && !alloc->migrate()) staying.insert(alloc->id());
  }
  return staying;
}

bool hands_over(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (alloc.terminal() || alloc.migrate() || alloc.client_status() != state::ClientStatus::kRunning) return false;
  const auto node = snapshot.node(alloc.node_id());
  if (!node || !node->draining() || node->status() != state::NodeStatus::kReady) return false;

  // The scheduler places nothing new while a deployment is unfinished or has failed.
  const auto job = snapshot.job(alloc.ns(), alloc.job_id());
  if (!job || job->stop() || job->version() != alloc.job().version()) return false;
  const auto deployment = snapshot.latest_deployment(alloc.ns(), alloc.job_id());
  if (deployment && (deployment->active() || deployment->status() == state::DeploymentStatus::kFailed)) return false;

  const schema::Job spec = job->decode();
  const schema::TaskGroup* group = model::find_group(spec, alloc.task_group());
  return group != nullptr && model::tolerates_overlap(spec, *group) &&
         !staying_on(snapshot, node->id()).contains(alloc.id());
}

}  // namespace steppe::scheduler
