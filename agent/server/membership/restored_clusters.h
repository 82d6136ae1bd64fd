#pragma once

#include <string>
#include <vector>

#include "agent/server/core/core.h"

// The other clusters whose snapshots were restored into this one. Their clients take this cluster as their own. Their
// servers do not: a snapshot may be restored beside a cluster that still runs.
namespace steppe::server {

// On the leader, after the restore. A failure is logged with what it means.
io::Task<void> note_restored_cluster(Core& core, std::string cluster_id);
std::vector<std::string> restored_clusters(const state::Snapshot& snapshot);

}  // namespace steppe::server
