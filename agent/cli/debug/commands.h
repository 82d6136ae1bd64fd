#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

void add_debug_command(std::vector<Command>& all);

}  // namespace steppe::cli
