#pragma once

#include <vector>

#include "agent/scheduler/scheduler.h"

namespace steppe::server {

// Scheduler::schedule(), so that what a drain moves need not move again: it goes to nodes that are not `leaving` (null:
// none is) if all of it has room there without preempting. Jobs with a spread or an affinity go where those say. Pure.
scheduler::Outcome schedule_to_stay(scheduler::Scheduler& scheduler, const schema::Evaluation& eval,
                                    const state::Snapshot& snapshot, const scheduler::Options& options,
                                    const std::vector<NodeId>* leaving);

}  // namespace steppe::server
