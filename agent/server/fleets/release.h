#pragma once

#include "agent/endpoint/failure.h"
#include "agent/schema/fleets.pb.h"
#include "agent/server/core/item_batch.h"

namespace steppe::server {

// Returns the writes that a release or a hold needs, and says in `reply` whom it concerns. 400 names what is wrong. Pure.
endpoint::Outcome<ItemBatch> plan_release(const state::Snapshot& snapshot, const state::JobView& job,
                                          schema::JobReleaseRequest request, schema::JobReleaseReply& reply);

}  // namespace steppe::server
