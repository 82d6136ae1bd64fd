#pragma once

#include "agent/scheduler/reconcile.h"

namespace steppe::scheduler {

// Takes the updates of a group out of `result` while the deployment still replaces a group that it waits for
// (agent/model/groups/start_order.h). Its old allocations so go on serving during a migration, and after one that has
// failed. The deployment's watcher asks for another evaluation when that group is healthy. Pure.
void hold_ordered_updates(const ReconcileInput& input, ReconcileResult& result);

// In a batch job, stops the allocations that wait for a group which has failed for good, and places no others of theirs.
// The job would never end otherwise. They are placed again when that group is. Pure.
void end_hopeless_waits(const ReconcileInput& input, ReconcileResult& result);

}  // namespace steppe::scheduler
