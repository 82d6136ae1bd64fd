#pragma once

#include <set>
#include <string>

#include "agent/fleets/fleet.h"

// A turn belongs to a device, and covers all its groups (decision 0480). Pure.
namespace steppe::fleets {

// The groups of any other service are not tied to each other's devices, so each has its own pace.
bool takes_turns(const schema::Job& job);

// Returns the sound devices that owe a verdict on `version`. A bad version may be why a device is offline. So one that is
// offline or paused counts, also between two groups, until the version works on another.
std::set<NodeId> devices_trying(const state::Snapshot& snapshot, const Fleet& fleet, const schema::Job& version);

// Returns those of the `changing` groups whose old allocations go on serving, since they wait for an `unsettled` one.
std::set<std::string> groups_held_back(const schema::Job& version, const std::set<std::string>& changing,
                                       const std::set<std::string>& unsettled);

}  // namespace steppe::fleets
