#pragma once

#include "agent/lib/resolver/resolver.h"
#include "agent/server/snapshots/snapshot_store.h"
#include "agent/services/providers/http_peer.h"

namespace steppe::server {

// The bucket of a schedule whose target is "s3://BUCKET/PREFIX", addressed by path. kInvalid says what the schedule lacks.
// Reads of ranges use `connections`, if there are any.
Result<std::unique_ptr<SnapshotStore>> make_s3_store(io::Loop& loop, io::Network& network, Rng& rng,
                                                     const resolver::CatalogLookup& catalog,
                                                     const schema::SnapshotSchedule& schedule, io::Deadline deadline,
                                                     std::shared_ptr<providers::KeptConnections> connections = {});

}  // namespace steppe::server
