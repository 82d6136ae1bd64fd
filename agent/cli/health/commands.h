#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

void add_health_command(std::vector<Command>& all);
void add_notify_commands(std::vector<Command>& all);

}  // namespace steppe::cli
