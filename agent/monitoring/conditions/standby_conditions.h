#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

// What is wrong with standby copies, and what they offer when a home fails (agent/volumes/standby.h).
namespace steppe::conditions {

// Adds each instance whose copy is late or cannot be made, or whose failover has failed.
void examine_standbys(const state::Snapshot& snapshot, WallTime now, Findings& out);

// "start it on its copy of TIME on node NAME with COMMAND", if the instance has one that can be used.
std::optional<Advice> how_to_fail_over(const state::Snapshot& snapshot, std::string_view key);

// For a home that is down: what going on without it loses, and why no automatic failover comes. It continues a cause.
std::string describe_stake(const state::Snapshot& snapshot, std::string_view key);

}  // namespace steppe::conditions
