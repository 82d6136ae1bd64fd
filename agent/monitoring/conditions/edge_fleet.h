#pragma once

#include <optional>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

// Describes edge nodes, whose absence is normal.
namespace steppe::conditions {

// Both return nothing unless this is an edge node that is away. The second gives the time from which that is a fault.
std::optional<WallTime> offline_since(const state::NodeView& node);
std::optional<WallTime> absence_excused_until(const state::NodeView& node);

// Lists the edge nodes with their versions, and of their jobs those that `who` may read.
void describe_fleet(const state::Snapshot& snapshot, const endpoint::Identity& who, schema::FleetReply& reply);

}  // namespace steppe::conditions
