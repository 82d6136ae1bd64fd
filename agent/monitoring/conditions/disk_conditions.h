#pragma once

#include "agent/monitoring/conditions/findings.h"

namespace steppe::schema {
class Node;
}

namespace steppe::conditions {

// Finds the disks that the node reports as failing, and advises what can still be done with each.
void examine_disks(const schema::Node& node, Findings& out);

}  // namespace steppe::conditions
