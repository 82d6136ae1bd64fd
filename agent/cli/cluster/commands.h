#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_cluster_commands(std::vector<Command>& all);

io::Task<int> eval_status(Context& context, const Flags& flags);
io::Task<int> eval_list(Context& context, const Flags& flags);
io::Task<int> deployment_list(Context& context, const Flags& flags);
io::Task<int> deployment_status(Context& context, const Flags& flags);
io::Task<int> server_members(Context& context, const Flags& flags);
io::Task<int> status(Context& context, const Flags& flags);
io::Task<int> version(Context& context, const Flags& flags);
io::Task<int> system_gc(Context& context, const Flags& flags);
io::Task<int> system_reconcile(Context& context, const Flags& flags);
io::Task<int> eval_delete(Context& context, const Flags& flags);
io::Task<int> web_address(Context& context, const Flags& flags);

}  // namespace steppe::cli
