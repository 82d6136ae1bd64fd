#include "agent/scheduler/floor/floor_rule.h"

#include "agent/model/alloc_status.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {

Replacements replacements_below_floor(const state::Snapshot& snapshot, const schema::Job& job, const std::string& group,
                                      const std::function<bool(uint32_t ordinal)>& is_below_floor) {
  // A table may be of the sum of several groups. Each of them is then placed by its own table.
  const bool is_sum = model::find_group(job, group) == nullptr;

  Replacements found;
  const auto add = [&](uint32_t ordinal, const std::string& name) {
    found[ordinal].insert(name);
    if (is_sum) found[ordinal].insert(model::alloc_name(job.id(), "", model::instance_of_alloc(job, name)));
  };

  std::map<const void*, bool> has_same_tasks;  // by version; looked up only
  std::set<std::pair<uint32_t, std::string>> known;
  for (const auto& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kAny)) {
    const std::optional<uint32_t> ordinal = snapshot.node(alloc.node_id()).transform(&state::NodeView::ordinal);
    if (!ordinal || !is_below_floor(*ordinal) || (!is_sum && alloc.task_group() != group)) continue;
    known.emplace(*ordinal, alloc.name());

    const auto [same, is_new] = has_same_tasks.try_emplace(alloc.job().identity());
    if (is_new)
      same->second = is_sum || model::update_kind(alloc.job().decode(), job, group) != model::UpdateKind::kDestructive;
    if (same->second) add(*ordinal, alloc.name());
  }

  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    const schema::HomeCopy* copy = volumes::home_copy(snapshot, home);
    const auto node = copy == nullptr ? std::nullopt : volumes::find_node(snapshot, copy->node_id());
    if (!node || !is_below_floor(node->ordinal()) || (!is_sum && home.task_group() != group)) continue;
    if (!known.contains({node->ordinal(), home.name()})) add(node->ordinal(), home.name());
  }
  return found;
}

bool was_interrupted(const schema::Allocation& alloc) {
  // A node that returns replaces the status "lost" by its own.
  return alloc.stop_cause() == schema::STOP_LOST || alloc.client_status() == "lost" ||
         alloc.desired_transition().migrate();
}

}  // namespace steppe::scheduler
