#pragma once

#include <string_view>

#include "agent/endpoint/harms.h"
#include "agent/state/snapshot.h"

namespace steppe::endpoint {
class Identity;
}

// The harms of changes to a node. An unknown node has none. `reader` is told no job of a namespace that it may not
// read, and null may read all. Pure.
namespace steppe::server {

// `delete-data`, for each instance whose data would leave the cluster with the node.
schema::Harms harms_of_removal(const state::Snapshot& snapshot, const NodeId& id, const endpoint::Identity* reader);

// `delete-data`, for each instance that could not start on its data if the node were in this pool.
schema::Harms harms_of_pool_change(const state::Snapshot& snapshot, const NodeId& id, std::string_view pool);

// `drain-old-node`, if the node is below the floor and runs a task that may have data.
schema::Harms harms_of_drain(const state::Snapshot& snapshot, const NodeId& id);

}  // namespace steppe::server
