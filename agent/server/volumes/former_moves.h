#pragma once

#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// A migration for stored moves that have no id, and of which their nodes therefore have no record. One that still runs
// fails. No copy is deleted: an unfinished one stays out of use, for its owner to export or delete. Each row also gets the node
// of its source. Pure, and gives nothing the second time.
std::vector<schema::ItemWrite> end_unrecorded_moves(const state::Snapshot& snapshot);

}  // namespace steppe::server
