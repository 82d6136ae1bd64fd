#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Returns the rows of `machine power …`, `machine poweron` and `machine powercycle`.
std::vector<Command> power_commands();

// These name a machine that may have no node, so they read -node themselves.
inline bool is_power_command(const Command& command) {
  return command.name.starts_with("machine power") && command.name != "machine poweroff";
}

}  // namespace steppe::cli
