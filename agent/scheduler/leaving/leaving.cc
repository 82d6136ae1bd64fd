#include "agent/scheduler/leaving/leaving.h"

#include "agent/model/overlap/overlap.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/schema/homes.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {
namespace {

bool runs_undisturbed(const state::AllocView& alloc) {
  return !alloc.terminal() && !alloc.migrate() && alloc.client_status() == state::ClientStatus::kRunning;
}

// A node is initializing for a moment whenever it reports a change, such as a new copy.
bool is_in_touch(const state::NodeView& node) {
  return node.status() != state::NodeStatus::kDown && node.status() != state::NodeStatus::kDisconnected;
}

}  // namespace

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
  const auto node = snapshot.node(alloc.node_id());
  if (!runs_undisturbed(alloc) || !node || !is_in_touch(*node)) return false;

  // The scheduler places nothing new while a deployment is unfinished or has failed.
  const auto job = snapshot.job(alloc.ns(), alloc.job_id());
  if (!job || job->stop() || job->version() != alloc.job().version()) return false;
  const auto deployment = snapshot.latest_deployment(alloc.ns(), alloc.job_id());
  if (deployment && (deployment->active() || deployment->status() == state::DeploymentStatus::kFailed)) return false;

  const schema::Job spec = job->decode();
  const schema::TaskGroup* group = model::find_group(spec, alloc.task_group());
  if (group == nullptr) return false;

  const bool overlaps = model::standby_policy(spec, *group).overlaps && group->count() == 1;
  if (const auto home = overlaps ? volumes::find_home(snapshot, alloc) : std::nullopt) {
    const schema::HomeCopy* copy = volumes::home_copy(snapshot, *home);
    if (copy != nullptr && !volumes::data_at_stake(snapshot, *home).empty())
      return copy->node_id() != node->id().text();
  }

  return node->draining() && node->status() == state::NodeStatus::kReady &&
         model::overlap_of(spec, *group).is_placed_first && !staying_on(snapshot, node->id()).contains(alloc.id());
}

bool awaits_new_home(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  const auto job = snapshot.job(alloc.ns(), alloc.job_id());
  if (!runs_undisturbed(alloc) || !job || !volumes::is_at_home(snapshot, alloc)) return false;

  const schema::Job spec = job->decode();
  const schema::TaskGroup* group = model::find_group(spec, alloc.task_group());
  return group != nullptr && model::standby_policy(spec, *group).overlaps;
}

}  // namespace steppe::scheduler
