#pragma once

#include <vector>

#include "agent/os/profiles/survey.h"
#include "agent/schema/node.pb.h"

// Decides how long a new machine takes no jobs for the sake of profiles with `before_jobs` (decision 0495). Pure.
namespace steppe::profiles {

// Judges a node that has not reported its machine yet, so selectors of meta and hardware count as matching.
bool must_wait(const state::Snapshot& snapshot, const schema::Node& node);

// Returns the nodes that may be waiting for this profile, and have not reported their machine yet.
std::vector<state::NodeView> unreported_newcomers(const state::Snapshot& snapshot, const schema::Profile& profile);

// Returns the waiting nodes that have some version of each such profile, past its trial, or that none selects.
std::vector<NodeId> done_waiting(const Survey& survey);

}  // namespace steppe::profiles
