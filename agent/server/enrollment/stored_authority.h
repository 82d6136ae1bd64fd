#pragma once

#include <optional>

#include "agent/cluster/enrollment/authority.h"
#include "agent/endpoint/failure.h"
#include "agent/server/core/core.h"

// The cluster's authority as a sealed row.
namespace steppe::server {

// Needs no key of the keyring.
std::optional<schema::ClusterAuthority> cluster_authority(const state::Snapshot& snapshot);
// 400 when the cluster has none.
endpoint::Outcome<enrollment::Authority> open_cluster_authority(Core& core);
// Replaces the row as it is now, and fails if another write comes first. Gives the index.
io::Task<endpoint::Outcome<uint64_t>> store_cluster_authority(Core& core, enrollment::Authority authority);

// For the leader. Stores the authority that its agent works with if the state has none, another or an older one: the
// cluster is new, or was restored from a snapshot. A restore also raises the generation, so that all members report.
io::Task<endpoint::Outcome<>> assert_authority(Core& core, enrollment::Authority own);

schema::ClusterServers server_addresses(Core& core);

}  // namespace steppe::server
