#pragma once

#include "agent/monitoring/overview/unheard.h"
#include "agent/schema/overview.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::overview {

// Sets `state`, `detail` and `groups`, by what the nodes have reported of tasks and checks. Pure.
void describe_state(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job,
                    schema::JobOverviewReply& out);

}  // namespace steppe::overview
