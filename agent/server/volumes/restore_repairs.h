#pragma once

#include <string>
#include <vector>

#include "agent/server/volumes/move_writes.h"

// Corrects the rows about a node's copies by the node's own records. Pure.
//
// A restore forgets moves, and the nodes report them again in any order. Some are never reported, because their sources
// were deleted or moved back. Replaying the moves is therefore not enough, and these rules compare the result instead.
namespace steppe::server {

// Makes a dynamic volume usable again whose row says that it has moved away, while its node has the current copy.
// Requires that `snapshot` is older than `records`.
MoveWrites revived_volume_writes(const state::Snapshot& snapshot, const std::string& node_id,
                                 const schema::MoveAnswer& records);

// Moves the homes on that have reached a node only after its copy had left.
MoveWrites overdue_home_writes(const state::Snapshot& snapshot, const std::string& node_id,
                               const schema::MoveAnswer& records);

// Tells whether the allocation uses data that its instance had on the source of the move.
bool has_moved_data(const state::Snapshot& snapshot, const schema::VolumeMove& move, const state::AllocView& alloc);

// Returns the allocations that wait on this node for a volume that has left it, or whose unfinished copy they keep
// from being deleted. No replacement is placed there.
std::vector<state::AllocView> stranded_allocs(const state::Snapshot& snapshot, const state::NodeView& node);

}  // namespace steppe::server
