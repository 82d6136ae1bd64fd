#pragma once

#include "agent/lib/resolver/resolver.h"
#include "agent/server/snapshots/snapshot_store.h"

namespace steppe::server {

// The bucket of a schedule whose target is "s3://BUCKET/PREFIX", addressed by path. kInvalid says what the schedule lacks.
Result<std::unique_ptr<SnapshotStore>> make_s3_store(io::Loop& loop, io::Network& network, Rng& rng,
                                                     const resolver::CatalogLookup& catalog,
                                                     const schema::SnapshotSchedule& schedule, io::Deadline deadline);

}  // namespace steppe::server
