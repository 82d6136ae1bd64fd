#pragma once

#include "agent/volumes/sets/data_set.h"

// A handover is a failover from a sound home, for a set whose instance may overlap with its successor (decision 0471).
// Pure.
namespace steppe::volumes {

// Tells whether a node that takes work has a whole copy from the set's present home.
bool has_ready_copy(const state::Snapshot& snapshot, const DataSet& set);
// Tells whether a handover to the copy's node could begin now.
bool can_hand_over(const state::Snapshot& snapshot, const DataSet& set);
// Tells whether the home's node is being drained, or is closed and has lost the instance.
bool must_leave_home(const state::Snapshot& snapshot, const DataSet& set);

}  // namespace steppe::volumes
