#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

// Volumes are examined with their node or with the cluster. The condition of a dynamic or named volume still has the
// volume's namespace, and names the jobs that use it.
namespace steppe::conditions {

// Adds the node's volumes that are nearly full.
void examine_full_volumes(const state::Snapshot& snapshot, const schema::Node& node, WallTime now, Findings& out);
// Adds the moves that keep jobs down, hold up a drain, or have left a second copy.
void examine_moves(const state::Snapshot& snapshot, WallTime now, Findings& out);

}  // namespace steppe::conditions
