#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::schema {
class Node;
}

namespace steppe::conditions {

// Finds the parts that the node reports as failing, and a machine that does not run the image of its own disk.
void examine_parts(const state::Snapshot& snapshot, const schema::Node& node, Findings& out);

// Advises on an instance whose data is missing from this node. Absent unless the node has a damaged partition.
std::optional<Advice> how_to_repair(const state::Snapshot& snapshot, const std::string& node_id,
                                    const std::optional<Advice>& recovery);

}  // namespace steppe::conditions
