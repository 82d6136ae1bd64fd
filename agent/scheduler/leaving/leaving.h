#pragma once

#include <set>
#include <string_view>

#include "agent/state/snapshot.h"

// The two ways in which an allocation does not simply leave a draining node. The scheduler and the drainer must agree
// on them. Pure.
namespace steppe::scheduler {

// The live allocations that stay on the node through a rollout's reboot. They are not drained, and not lost while the
// node is down. The rollout removes the row when the node's turn ends, or when it gives the node up.
std::set<AllocId> staying_on(const state::Snapshot& snapshot, const NodeId& node);

// Whether the allocation runs on until its replacement is healthy. The scheduler places that beside it, and the drainer
// then marks it for migration. An instance that may overlap does so once a failover has moved its home, on any node.
bool hands_over(const state::Snapshot& snapshot, const state::AllocView& alloc);
// Whether it may overlap, and runs at its home. A drain leaves it there until a failover has moved that home.
bool awaits_new_home(const state::Snapshot& snapshot, const state::AllocView& alloc);

}  // namespace steppe::scheduler
