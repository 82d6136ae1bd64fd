#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_node_commands(std::vector<Command>& all);

io::Task<int> node_list(Context& context, const Flags& flags);
io::Task<int> node_status(Context& context, const Flags& flags);
io::Task<int> node_drain(Context& context, const Flags& flags);
io::Task<int> node_replace(Context& context, const Flags& flags);
io::Task<int> node_rejoin(Context& context, const Flags& flags);
io::Task<int> node_orphans(Context& context, const Flags& flags);
io::Task<int> node_eligibility(Context& context, const Flags& flags);
io::Task<int> node_pool_list(Context& context, const Flags& flags);
io::Task<int> node_pool_info(Context& context, const Flags& flags);
io::Task<int> node_pool_apply(Context& context, const Flags& flags);
io::Task<int> node_pool_delete(Context& context, const Flags& flags);
io::Task<int> node_pool_nodes(Context& context, const Flags& flags);
io::Task<int> node_pool_jobs(Context& context, const Flags& flags);
io::Task<int> node_pool_init(Context& context, const Flags& flags);
io::Task<int> node_meta_apply(Context& context, const Flags& flags);
io::Task<int> node_meta_read(Context& context, const Flags& flags);

}  // namespace steppe::cli
