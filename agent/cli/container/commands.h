#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands for a node's container images and named volumes, with their words and flags.
void add_container_commands(std::vector<Command>& all);

}  // namespace steppe::cli
