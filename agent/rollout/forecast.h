#pragma once

#include <vector>

#include "agent/rollout/cluster_fleet.h"
#include "agent/rollout/selection.h"
#include "agent/scheduler/scheduler.h"

namespace steppe::rollout {

// What moves is worked out batch by batch until the scheduler has looked at so many nodes in all: every batch of a cluster
// of a few hundred, the first ones of one of 10,000.
inline constexpr size_t kNodesScheduledOver = 400'000;

// The rollout as it goes when nothing fails and nothing else changes. The order is that of the rules themselves, and the
// moves are the scheduler's, on a copy of the state. Pure; any thread.
Result<schema::RolloutPlanReply> forecast(const state::Snapshot& snapshot, Selection selection, std::vector<Seat> seats,
                                          const scheduler::Options& options);

}  // namespace steppe::rollout
