#pragma once

#include <string_view>

#include "agent/model/edge.h"
#include "agent/state/snapshot.h"

// Reads what matters of edge nodes and their updates, without decoding a row.
namespace steppe::state {

// Returns "" if the node lacks it. The text lives as long as the snapshot.
std::string_view node_attribute(const NodeView& node, std::string_view key);

bool is_edge(const NodeView& node);
bool is_on_edge(const Snapshot& snapshot, const AllocView& alloc);
model::EdgeSettings edge_settings(const NodeView& node);

// Only such an allocation can have been disconnected or asked to prepare an update, or have a stop that waits.
bool may_prepare_update(const AllocView& alloc);
// Says what its UpdateOrder does.
bool is_judged_alone(const AllocView& alloc);

}  // namespace steppe::state
