#include "agent/server/homes/drain_warnings.h"

#include <format>
#include <map>

#include "agent/model/group_data.h"
#include "agent/model/overlap/overlap.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/home_rule.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/sets/handover.h"

namespace steppe::server {

void add_drain_warnings(const state::Snapshot& snapshot, const state::NodeView& node,
                        const std::function<bool(std::string_view)>& may_read, schema::HomeListReply& reply) {
  model::ConstraintChecker checker;
  std::map<const void*, schema::Job> jobs;  // by identity; never iterated

  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    if (alloc.terminal() || alloc.job().type() != state::JobType::kService || !may_read(alloc.ns())) continue;
    const auto [known, added] = jobs.try_emplace(alloc.job().identity());
    if (added) known->second = alloc.job().decode();
    const schema::Job& job = known->second;
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    if (group == nullptr) continue;

    if (model::standby_policy(job, *group).overlaps) {
      if (volumes::is_at_home(snapshot, alloc) && !volumes::can_hand_over(snapshot, volumes::data_set(snapshot, alloc)))
        reply.add_data_warnings(alloc.name() + " stops at the deadline, unless another node gets a copy of its data");
      continue;
    }

    const scheduler::HomeRule rule = scheduler::home_rule(snapshot, checker, job, *group, alloc.name());
    const bool follows = rule.data == model::kStickyDisk && group->ephemeral_disk().migrate();
    if (rule.node_id == node.id().text() && rule.binding) {
      reply.add_data_warnings(
          std::format("{} stops, and waits for this node, which has its {}", alloc.name(), rule.data));
    } else if (rule.node_id == node.id().text() && rule.same_content) {
      reply.add_data_warnings(
          std::format("{} starts only on a node with the same files at its {}", alloc.name(), rule.data));
    } else if (rule.node_id == node.id().text() && !follows) {
      reply.add_data_warnings(std::format("{} leaves its {} behind on this node", alloc.name(), rule.data));
    } else if (group->count() == 1 && model::overlap_of(job, *group) == model::Overlap()) {
      reply.add_downtime_warnings(
          std::format("{} is its group's only instance, and is unavailable until its replacement runs", alloc.name()));
    }
  }
}

}  // namespace steppe::server
