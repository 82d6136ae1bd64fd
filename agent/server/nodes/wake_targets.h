#pragma once

#include "agent/schema/power.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/snapshot.h"

// Says what wakes a node's machine, and keeps that when the node is collected: a machine may stay off for longer.
namespace steppe::server {

schema::WakeTarget wake_target_of(const state::Snapshot& snapshot, const state::NodeView& node);

// Stores the rows of nodes that are about to be collected. They last for 90 days.
io::Task<endpoint::Outcome<>> remember_wake_targets(Core& core, std::vector<std::string> node_ids);

}  // namespace steppe::server
