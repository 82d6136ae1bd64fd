#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

// What is wrong with backups, and which data would be lost with its node.
namespace steppe::conditions {

// Adds each instance whose backups fail, or whose data has neither a recent standby copy nor a recent backup.
void examine_data_backups(const state::Snapshot& snapshot, WallTime now, Findings& out);
// Adds a restic that is too old, once backups are set up.
void examine_restic(const state::Snapshot& snapshot, const schema::Node& node, Findings& out);
// Adds a pause, a failure of the backups of the cluster's state, and an only server whose state is saved nowhere.
void examine_cluster_backups(const state::Snapshot& snapshot, size_t servers, Findings& out);

}  // namespace steppe::conditions
