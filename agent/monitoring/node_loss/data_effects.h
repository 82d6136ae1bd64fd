#pragma once

#include <vector>

#include "agent/monitoring/node_loss/effects.h"
#include "agent/volumes/sets/data_set.h"

namespace steppe::node_loss {

// The sets that have written volumes or host paths at a home on the node.
std::vector<volumes::DataSet> sets_at_stake(const Death& death);

// What the set would lose, and how it comes back. In `after`, the node is down.
void add_set_effect(const Death& death, const state::Snapshot& after, const volumes::DataSet& set);

// The volumes that no service writes to, and the standby copies that the node keeps for others.
void add_other_data_effects(const Death& death);

}  // namespace steppe::node_loss
