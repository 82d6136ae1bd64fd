#pragma once

#include "agent/endpoint/failure.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/core.h"

// Addresses of the servers' API that they cannot know themselves, such as a name before a NAT. Members learn them with
// the servers' own addresses, and keep them on their disks.
namespace steppe::server {

// Has only public_http.
schema::ClusterServers public_addresses(const state::Snapshot& snapshot);

// Replaces them. Gives the index.
io::Task<endpoint::Outcome<uint64_t>> store_public_addresses(Core& core, schema::ClusterAddressRequest request);

}  // namespace steppe::server
