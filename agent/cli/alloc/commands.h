#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_alloc_commands(std::vector<Command>& all);

io::Task<int> alloc_list(Context& context, const Flags& flags);
io::Task<int> alloc_status(Context& context, const Flags& flags);
io::Task<int> alloc_logs(Context& context, const Flags& flags);
io::Task<int> alloc_fs(Context& context, const Flags& flags);
io::Task<int> alloc_exec(Context& context, const Flags& flags);
io::Task<int> alloc_debug(Context& context, const Flags& flags);
io::Task<int> alloc_copy(Context& context, const Flags& flags);
io::Task<int> alloc_port_forward(Context& context, const Flags& flags);
io::Task<int> alloc_restart(Context& context, const Flags& flags);
io::Task<int> alloc_signal(Context& context, const Flags& flags);
io::Task<int> alloc_stop(Context& context, const Flags& flags);
io::Task<int> alloc_checks(Context& context, const Flags& flags);
io::Task<int> alloc_pause(Context& context, const Flags& flags);

}  // namespace steppe::cli
