#pragma once

#include "agent/schema/changes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::changes {

// Turns a draft's ids into the names that they have now, and clears them. An allocation or a deployment also gives the
// record its job and namespace.
void name_ids(const state::Snapshot& snapshot, schema::ChangeDraft& draft);

}  // namespace steppe::changes
