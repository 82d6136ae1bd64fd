#pragma once

#include "agent/endpoint/failure.h"
#include "agent/os/profiles/library.h"

// Decides which settings a node gets. It never names them itself, and its pool is the one that the servers granted. Pure.
namespace steppe::profiles {

// Returns those of its lease. 409 without one, and for secrets of a pool that it has left.
endpoint::Outcome<schema::ProfileFetchReply> leased_settings(const state::Snapshot& snapshot,
                                                             const state::NodeView& node, Library& library);

// Returns the stable versions for a diskless machine that has just started.
endpoint::Outcome<schema::ProfileFetchReply> settings_at_start(const state::Snapshot& snapshot,
                                                               const state::NodeView& node, Library& library);

}  // namespace steppe::profiles
