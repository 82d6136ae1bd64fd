#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_data_commands(std::vector<Command>& all);

io::Task<int> log_changes(Context& context, const Flags& flags);
io::Task<int> log_search(Context& context, const Flags& flags);
io::Task<int> log_failures(Context& context, const Flags& flags);
io::Task<int> schedule_set(Context& context, const Flags& flags);
io::Task<int> schedule_status(Context& context, const Flags& flags);
io::Task<int> schedule_run(Context& context, const Flags& flags);
io::Task<int> schedule_delete(Context& context, const Flags& flags);
io::Task<int> volume_export(Context& context, const Flags& flags);
io::Task<int> volume_import(Context& context, const Flags& flags);
io::Task<int> volume_move(Context& context, const Flags& flags);

}  // namespace steppe::cli
