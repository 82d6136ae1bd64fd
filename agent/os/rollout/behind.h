#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "agent/os/rollout/selection.h"
#include "init/base/clock.h"

// Finds the machines that have missed a rollout, and makes the rollout by which they catch up (decision 0481). Pure.
//
// A machine's baseline is the last complete rollout of an image that selects it. The machine is behind if it runs an
// older version. One whose image a profile names has no baseline.
namespace steppe::rollout {

// Returns those of `history` that can be some machine's baseline. Both are newest first.
std::vector<schema::Rollout> baselines_in(std::span<const schema::Rollout> history);

struct MachineBehind {
  enum class Standing : uint8_t {
    kDue,  // It may catch up unasked.
    kOnRequest,  // It does so only by `rollout catch-up`.
    kTakenBack,  // It does so only if that command names it.
    kNetworkBoot,  // It runs what network boot offers.
    kImageGone,
    kUnfit,
  };

  std::string node_id, name, version;
  Standing standing = Standing::kDue;
  std::string reason = {};  // for any standing but kDue
  std::string refused = {};  // the image's digest, if the machine refuses it
  bool in_open_rollout = false;
};

struct Stragglers {
  schema::Rollout baseline;
  std::vector<schema::Image> builds = {};  // those of the baseline that are still published
  std::vector<MachineBehind> machines = {};  // by name; not empty
};

// The newest baseline comes first. Leaves out silent machines, and those on trial.
std::vector<Stragglers> find_stragglers(const state::Snapshot& snapshot);

// Returns the catch-up that the cluster starts by itself now, if any.
std::optional<Selection> due_catch_up(const state::Snapshot& snapshot, WallTime now);

// Returns the catch-up of the machines with these names or ids, or of all that were not taken back. It has those of one
// baseline. 400 says why none of them can catch up.
endpoint::Outcome<Selection> requested_catch_up(const state::Snapshot& snapshot, std::span<const std::string> nodes);

}  // namespace steppe::rollout
