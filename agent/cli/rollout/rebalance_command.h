#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `cluster rebalance`.
Command rebalance_command();

// Follows the rebalance with which this rollout ends, if it has one.
io::Task<void> follow_rebalance_of(Context& context, std::string rollout_id);

}  // namespace steppe::cli
