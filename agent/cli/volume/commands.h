#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_volume_commands(std::vector<Command>& all);

io::Task<int> volume_status(Context& context, const Flags& flags);
io::Task<int> volume_init(Context& context, const Flags& flags);
io::Task<int> volume_delete(Context& context, const Flags& flags);
io::Task<int> plugin_status(Context& context, const Flags& flags);

}  // namespace steppe::cli
