#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `netboot …`: rows of the table of commands.
std::vector<Command> netboot_commands();

}  // namespace steppe::cli
