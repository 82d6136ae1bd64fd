#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::schema {
class Node;
}

namespace steppe::conditions {

// Finds the disks that the node reports as failing, and advises what can still be done with each.
void examine_disks(const state::Snapshot& snapshot, const schema::Node& node, Findings& out);

// A move reads the files, which a disk that is only read-only allows.
bool can_move_data_off(const schema::Node& node);

}  // namespace steppe::conditions
