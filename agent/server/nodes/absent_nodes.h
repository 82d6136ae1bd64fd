#pragma once

#include "agent/server/core/item_batch.h"
#include "agent/state/snapshot.h"

// Remembers the nodes that were collected while they were down, so that their conditions go on. Pure.
namespace steppe::server {

// Returns nothing for a node that the state still has, or has again.
std::optional<std::string> absent_node_name(const state::Snapshot& snapshot, std::string_view id);

// Adds the row of a node that is about to be collected. One that its owner had closed or drained gets none.
void remember_absent_node(const state::Snapshot& snapshot, std::string_view id, ItemBatch& batch);

// kReturned: those whose id or name is that of a node which is up.
enum class AbsentNodes : uint8_t { kReturned, kAll };
void forget_absent_nodes(const state::Snapshot& snapshot, AbsentNodes which, ItemBatch& batch);

}  // namespace steppe::server
