#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// For the questions of `machine wipe` and `machine install`: the machine's host volumes, a line each.
struct VolumesAtStake {
  std::string own;  // on the machine's own disk, or in its memory
  std::string elsewhere;  // on the disks and shares of `mount` blocks
};
// An error where the machine has no servers to ask, or the token may not read nodes.
io::Task<Result<VolumesAtStake>> volumes_at_stake(Context& context, const Flags& flags);

}  // namespace steppe::cli
