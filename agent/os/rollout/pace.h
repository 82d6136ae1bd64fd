#pragma once

#include <span>

#include "agent/schema/rollout.pb.h"
#include "init/base/clock.h"

// How many machines have their turn at once, and how long a rollout takes (decision 0560). Pure.
//
// Without max_unavailable and waves, the pace grows with the evidence:
//
//   until                                             machines at once
//   a machine has run the image for ten minutes       one
//   the same holds for its class of hardware          one of that class, and another only if no other has a turn
//   a tenth of the machines go at once                two, and one more for each that is done: twice as many each round
//
// The pace stands still while any class has a failure. Racks, the quorum and the room for drained work come first.
namespace steppe::rollout {

// It counts from the end of the trial. The minute of that leaves time to notice a crash in the tenth.
inline constexpr Duration kProofTime = std::chrono::minutes(10);

// The most machines that ever go at once, of `all`. Requires a completed spec, as all of these do.
int64_t full_pace(const schema::RolloutSpec& spec, int64_t all);
inline bool pace_grows(const schema::RolloutSpec& spec, int64_t all) {
  return spec.max_unavailable().empty() && full_pace(spec, all) > 1;
}
int64_t present_pace(const schema::Rollout& rollout, int64_t all);

// The time of a turn that nothing delays.
Duration usual_turn(const schema::RolloutSpec& spec);
// Assumes that the remaining turns take as long as those that are done. `servers` go one at a time.
Duration time_left(const schema::Rollout& rollout, std::span<const schema::RolloutNode> nodes, int64_t servers,
                   WallTime now);

}  // namespace steppe::rollout
