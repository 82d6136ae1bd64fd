#pragma once

#include <chrono>
#include <vector>

#include "agent/server/core/item_batch.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::rollout {

inline constexpr size_t kRolloutsKept = 50;
inline constexpr Duration kUnusedImageKept = std::chrono::hours(24 * 7);

// What nothing needs any more:
//   images      that no slot, open rollout or baseline (behind.h) names, kUnusedImageKept after they were published
//   rollouts    beyond the newest kRolloutsKept, with their nodes. Baselines stay, and as many again of their
//               catch-ups that went wrong, so that those are not repeated
//   reports, holds and certificates of machines that are no nodes any more
//   holds and leases of a turn that is over, which a leader that died at the wrong moment leaves
struct Leftovers {
  server::ItemBatch rows;  // erases them; what one entry cannot hold is found the next time
  std::vector<NodeId> held;  // to be released
};
// Pure. Not while a rollout is being started or stepped.
Leftovers find_leftovers(const state::Snapshot& snapshot, WallTime now);

}  // namespace steppe::rollout
