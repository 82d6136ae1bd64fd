#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/node.pb.h"
#include "agent/state/snapshot.h"

// Finds the receivers of logs and notifications that keep refusing. Any thread.
namespace steppe::conditions {

void examine_notification_targets(const state::Snapshot& snapshot, Findings& cluster);
void examine_log_receivers(const schema::Node& node, Findings& out);

}  // namespace steppe::conditions
