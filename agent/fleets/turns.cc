#include "agent/fleets/turns.h"

#include <algorithm>
#include <utility>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/together.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/update_kind.h"

namespace steppe::fleets {

bool takes_turns(const schema::Job& job) { return job.type() == "system" || model::stays_together(job); }

std::set<NodeId> devices_trying(const state::Snapshot& snapshot, const Fleet& fleet, const schema::Job& version) {
  const bool works_somewhere = std::ranges::any_of(fleet.records(), [&](const auto& entry) {
    return entry.second.has_good_version() && entry.second.good_version() == version.version();
  });
  const auto is_new = [&](const state::AllocView& alloc) {
    return !alloc.terminal() && alloc.job().version() == version.version();
  };
  const auto is_old = [&](const state::AllocView& alloc) { return !alloc.terminal() && !is_new(alloc); };
  const auto is_open = [&](const state::AllocView& alloc) {
    if (!is_new(alloc) || (!awaits_verdict(alloc) && !has_failed(alloc))) return false;
    const schema::TaskGroup* group = model::find_group(version, alloc.task_group());
    return group != nullptr && group->update().max_parallel() > 0;
  };
  const auto is_paused = [](const state::AllocView& alloc) {
    return !alloc.terminal() && model::has_paused_task(alloc.decode(state::WithJob::kNo));
  };

  std::set<NodeId> trying;
  for (const auto& [id, allocs] : fleet.allocs()) {
    const bool owes_verdict = std::ranges::any_of(allocs, is_open);
    if (!owes_verdict && (std::ranges::none_of(allocs, is_new) || std::ranges::none_of(allocs, is_old))) continue;
    const auto node = snapshot.node(id);
    if (!node || !node->eligible() || fleet.is_broken(id) || fleet.target(*node) != version.version()) continue;

    const bool is_away = node->status() != state::NodeStatus::kReady || std::ranges::any_of(allocs, is_paused);
    if (is_away ? !works_somewhere : owes_verdict) trying.insert(id);
  }
  return trying;
}

std::set<std::string> groups_held_back(const schema::Job& version, const std::set<std::string>& changing,
                                       const std::set<std::string>& unsettled) {
  // Under Docker, a group that waits only for another's start is replaced together with that one.
  std::set<std::string> held;
  const auto holds_up = [&](const model::GroupDependency& one) {
    const bool goes_along =
        one.until == model::GroupDependency::Until::kStarted && model::has_docker_life_cycle(version);
    return !one.optional && (!goes_along || held.contains(one.group)) && unsettled.contains(one.group);
  };

  for (bool has_grown = true; std::exchange(has_grown, false);) {
    for (const schema::TaskGroup& group : version.task_groups()) {
      if (changing.contains(group.name()) && std::ranges::any_of(model::dependencies_of(group), holds_up))
        has_grown = held.insert(group.name()).second || has_grown;
    }
  }
  return held;
}

}  // namespace steppe::fleets
