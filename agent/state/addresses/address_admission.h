#pragma once

#include <string>
#include <vector>

#include "agent/state/snapshot.h"

// Judges the floating addresses that a canonical job asks for. Pure, and for any thread.
namespace steppe::addresses {

std::vector<std::string> errors_of(const state::Snapshot& snapshot, const schema::Job& job);

// Confines each group that has a declared address to the nodes on its network.
void add_constraints(const state::Snapshot& snapshot, schema::Job& job);

}  // namespace steppe::addresses
