#pragma once

#include <cstdint>
#include <string>

#include "tests/rollout/model_fleet.h"

namespace steppe::rollout_sim {

struct SeedOptions {
  uint64_t seed = 1;
  size_t machines = 1000;
  Bug bug = Bug::kNone;
  bool trace = false;  // every stored change, on standard error
};
struct SeedResult {
  std::string violation;  // the first; empty: none
  std::string status;  // at the end
  int64_t done = 0, pauses = 0, leaders = 0;
  uint64_t mark = 0;  // of all that was stored
};

// One rollout with a spec, a fleet and mishaps drawn from the seed: leaders that die between any two acts, power cuts,
// images that fail in every way on some hardware, and an operator who pauses, resumes and aborts. What is judged:
//   - no more machines are drained or down for the rollout than max_unavailable, in all and in each rack
//   - a machine is told to restart only when nothing runs on it, and its work is taken away once each way
//   - a server is told to restart only when the quorum holds without it, never the leader, and the leader goes last
//   - hardware beyond its canaries begins only when those are done; paused hardware, and a paused rollout, begin nothing
//   - without max_unavailable, two go at once only after ten minutes on the image, two of a class likewise, and no drain
//     begins while other turns have its room; a failure ends the growth, and a late crash is one
//   - what is called done runs the image, which is good; what is called reverted does not run it
//   - it ends, or pauses with a reason, and leaves no node held
SeedResult run_seed(const SeedOptions& options);

}  // namespace steppe::rollout_sim
