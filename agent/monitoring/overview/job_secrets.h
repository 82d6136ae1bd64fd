#pragma once

#include "agent/endpoint/identity.h"
#include "agent/schema/overview.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::overview {

// Adds the variables that the job's text reads, and those at its own paths, as far as `reader` may list them. Pure.
void describe_secrets(const state::Snapshot& snapshot, const schema::Job& job, const endpoint::Identity& reader,
                      schema::JobOverviewReply& out);

}  // namespace steppe::overview
