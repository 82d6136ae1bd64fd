#include "agent/volumes/sets/handover.h"

#include <algorithm>

#include "agent/state/floor/node_floor.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/data_loss.h"

namespace steppe::volumes {

bool has_ready_copy(const state::Snapshot& snapshot, const DataSet& set) {
  return data_loss(snapshot, set, WallTime()).by_failover && find_node(snapshot, set.standby.node_id())->eligible();
}

bool can_hand_over(const state::Snapshot& snapshot, const DataSet& set) {
  return set.policy.overlaps && set.allows(DataAction::kHandOver) && has_ready_copy(snapshot, set) &&
         state::check_floor(snapshot, set.node_id()).ok();
}

bool must_leave_home(const state::Snapshot& snapshot, const DataSet& set) {
  const auto node = find_node(snapshot, set.node_id());
  if (!node || node->eligible()) return false;

  const auto is_there = [&](const state::AllocView& alloc) {
    return !alloc.terminal() && alloc.node_id() == node->id();
  };
  return node->draining() || std::ranges::none_of(allocs_of(snapshot, set), is_there);
}

}  // namespace steppe::volumes
