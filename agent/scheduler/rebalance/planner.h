#pragma once

#include <span>

#include "agent/schema/rebalance.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::rebalance {

// A rebalance is stored in one row.
inline constexpr int kMaxMoves = 250, kMaxStays = 100;

// Replaces the moves and stays of `rebalance`. An instance of a service moves if its node breaks its constraints, or if
// another is better (layout.h). A move may need the room that earlier ones free. After the last one no instance has a
// better node, unless the plan is truncated. Nothing moves to an edge node, to one of `unheard`, or to one on which this
// version of the job has failed. Pure.
void plan_moves(const state::Snapshot& snapshot, std::span<const NodeId> unheard, schema::Rebalance& rebalance);

}  // namespace steppe::rebalance
