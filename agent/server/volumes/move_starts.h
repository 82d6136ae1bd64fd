#pragma once

#include "agent/schema/backups.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::server {

// Sets `starting` and `start_error` of a complete move: which of the instances that it has stopped do not run on the
// target yet. An instance that waits for a move which nobody has begun is left out. Pure.
void add_starts(const state::Snapshot& snapshot, WallTime now, schema::VolumeMove& move);

}  // namespace steppe::server
