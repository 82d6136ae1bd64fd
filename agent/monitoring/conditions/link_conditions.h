#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/node.pb.h"
#include "agent/state/snapshot.h"

// Finds faults of agents' outgoing connections. Any thread.
namespace steppe::conditions {

// Finds an edge node whose pings against an idle timeout take it beyond a megabyte a day.
void examine_idle_pings(const schema::Node& node, Findings& out);

// These find the receivers of notifications and logs that keep refusing.
void examine_notification_targets(const state::Snapshot& snapshot, Findings& cluster);
void examine_log_receivers(const schema::Node& node, Findings& out);

}  // namespace steppe::conditions
