#pragma once

#include "agent/endpoint/failure.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/core.h"

// Takes back the stop of lost allocations when their node returns with them (decision 0280).
//
//   1. The node registers, or sends a heartbeat. Either makes it `initializing`, so nothing is placed on it.
//   2. It reports its allocations. Those that it can go on with have the desired status "run" in that report.
//   3. The leader sets those that may_keep_lost() back to "run", and then stores the report.
//   4. The node becomes ready. Its evaluations find the allocations running.
namespace steppe::server {

// Whether the allocation was stopped only because its node went down, and nothing has taken its place or changed since.
bool may_keep_lost(const state::Snapshot& snapshot, const state::AllocView& alloc);
// Whether a node that is down should report its allocations before it is ready.
bool has_lost_allocs_to_report(const state::Snapshot& snapshot, const state::NodeView& node);

// Does step 3. The caller has authenticated the report's node.
io::Task<endpoint::Outcome<>> keep_lost_allocs(Core& core, const schema::AllocUpdateRequest& report);

}  // namespace steppe::server
