#include "agent/server/nodes/lost_allocs.h"

#include <algorithm>

#include "agent/model/node_boot.h"
#include "agent/model/update_kind.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/nodes/moved_ports.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::server {
namespace {

// The claims of CSI volumes have ended with the allocation.
bool group_can_resume(const schema::TaskGroup& group) {
  const auto is_csi = [](const auto& volume) { return volume.second.type() == "csi"; };
  return group.disconnect().stop_on_client_after() <= 0 && std::ranges::none_of(group.volumes(), is_csi);
}

// A placement that had to wait for room does not name the allocation that it replaces.
bool is_place_taken(const state::Snapshot& snapshot, const state::AllocView& alloc, int64_t count) {
  const state::JobType type = alloc.job().type();
  const bool per_node = type == state::JobType::kSystem || type == state::JobType::kSysBatch;
  const auto others = per_node ? snapshot.allocs_by_node(alloc.node_id())
                               : snapshot.allocs_by_job(alloc.ns(), alloc.job_id(), state::Incarnation::kCurrent);

  int64_t live = 0;
  for (const state::AllocView& other : others) {
    if (other.ns() != alloc.ns() || other.job_id() != alloc.job_id() || other.task_group() != alloc.task_group())
      continue;
    if (other.create_index() > alloc.create_index() && other.name() == alloc.name()) return true;
    if (!other.terminal()) ++live;
  }
  return live >= count;
}

// A drain of a node that is down ends at once, so only its record tells of it.
bool was_drained_since(const state::NodeView& node, const state::AllocView& alloc) {
  if (node.eligible()) return false;

  constexpr int64_t kSecond = 1'000'000'000;  // The record has whole seconds.
  return node.draining() || node.decode().last_drain().updated_at() + kSecond >= alloc.create_time();
}

bool has_left_its_home(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  return volumes::find_home(snapshot, alloc) && !volumes::is_at_home(snapshot, alloc);
}

// Once a node has new allocations, the room of its lost ones may be in use.
bool has_work_since_return(const state::Snapshot& snapshot, const state::NodeView& node) {
  return std::ranges::any_of(snapshot.allocs_by_node(node.id()), [&](const state::AllocView& alloc) {
    return alloc.create_index() > node.last_missed_heartbeat_index();
  });
}

}  // namespace

bool may_keep_lost(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (alloc.client_status() != state::ClientStatus::kLost || alloc.canary()) return false;

  const auto node = snapshot.node(alloc.node_id());
  const auto job = snapshot.job(alloc.ns(), alloc.job_id());
  if (!node || !job || job->stop() || node->status() == state::NodeStatus::kReady) return false;
  if (job->create_index() != alloc.job().create_index() || job->version() != alloc.job().version()) return false;

  const schema::Allocation row = alloc.decode(state::WithJob::kNo);
  if (!row.next_allocation().empty() || !row.preempted_by_allocation().empty() || row.desired_transition().migrate())
    return false;

  const schema::Job spec = job->decode();
  const schema::TaskGroup* group = model::find_group(spec, alloc.task_group());
  return group != nullptr && group_can_resume(*group) && !was_drained_since(*node, alloc) &&
         !has_left_its_home(snapshot, alloc) && !is_place_taken(snapshot, alloc, group->count());
}

bool has_lost_allocs_to_report(const state::Snapshot& snapshot, const state::NodeView& node) {
  return node.decode().attributes().contains(model::kBootIdAttribute) &&
         std::ranges::any_of(snapshot.allocs_by_node(node.id()), std::bind_front(may_keep_lost, std::cref(snapshot)));
}

io::Task<endpoint::Outcome<>> keep_lost_allocs(Core& core, const schema::AllocUpdateRequest& report) {
  schema::LogPlanApply command;
  {
    const state::Snapshot snapshot = core.store.snapshot();
    const auto node = volumes::find_node(snapshot, report.node_id());
    if (!node || has_work_since_return(snapshot, *node)) co_return endpoint::Outcome<>();

    for (const schema::Allocation& reported : report.alloc()) {
      const auto alloc = volumes::find_alloc(snapshot, reported.id());
      if (reported.desired_status() != "run" || !alloc || alloc->node_id() != node->id()) continue;
      if (!may_keep_lost(snapshot, *alloc)) continue;
      // The node has returned with another address. Its registration has replaced only what was not lost.
      if (ports_have_moved(alloc->decode_resources(), node->decode())) continue;

      // This list sets any desired status.
      schema::Allocation& kept = *command.add_allocs_stopped();
      kept.set_id(reported.id());
      kept.set_desired_status("run");
      kept.set_desired_description("alloc is kept since its node has returned");
    }
  }
  if (command.allocs_stopped().empty()) co_return endpoint::Outcome<>();

  command.set_unix_ns(core.loop.wall().unix_ns);
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_PLAN_APPLY, command));
  core.log.info("a returning node keeps its allocations",
                {{"node", report.node_id()}, {"count", command.allocs_stopped_size()}});
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
