#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// Adds the node's volumes that are nearly full.
void examine_full_volumes(const schema::Node& node, Findings& out);
// Adds the moves that keep jobs down, hold up a drain, or have left a second copy.
void examine_moves(const state::Snapshot& snapshot, WallTime now, Findings& out);

}  // namespace steppe::conditions
