#pragma once

#include <span>
#include <vector>

#include "agent/os/rollout/cluster_fleet.h"
#include "agent/os/rollout/selection.h"
#include "agent/scheduler/scheduler.h"
#include "agent/state/store.h"
#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::rollout {

// What moves is worked out batch by batch until the scheduler has looked at so many nodes in all: every batch of a cluster
// of a few hundred, the first ones of one of 10,000.
inline constexpr size_t kNodesScheduledOver = 400'000;

// time_left() of pace.h, with the servers of this cluster. Pure.
Duration expected_time_left(const state::Snapshot& snapshot, const schema::Rollout& rollout,
                            std::span<const schema::RolloutNode> nodes, WallTime now);

// The rollout as it goes when nothing fails and nothing else changes. The order is that of the rules themselves, and the
// moves are the scheduler's, on a fork of the state. `store` is of `loop`, on whose pool the long work is done.
io::Task<endpoint::Outcome<schema::RolloutPlanReply>> forecast(io::Loop& loop, state::Store& store,
                                                               schema::RolloutSpec spec, std::vector<Seat> seats,
                                                               scheduler::Options options);

}  // namespace steppe::rollout
