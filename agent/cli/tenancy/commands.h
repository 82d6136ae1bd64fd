#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_tenancy_commands(std::vector<Command>& all);

io::Task<int> var_get(Context& context, const Flags& flags);
io::Task<int> var_list(Context& context, const Flags& flags);
io::Task<int> var_purge(Context& context, const Flags& flags);
io::Task<int> var_put(Context& context, const Flags& flags);
io::Task<int> var_patch(Context& context, const Flags& flags);
io::Task<int> var_init(Context& context, const Flags& flags);
io::Task<int> namespace_list(Context& context, const Flags& flags);
io::Task<int> namespace_status(Context& context, const Flags& flags);
io::Task<int> namespace_inspect(Context& context, const Flags& flags);
io::Task<int> namespace_apply(Context& context, const Flags& flags);
io::Task<int> namespace_delete(Context& context, const Flags& flags);
io::Task<int> service_list(Context& context, const Flags& flags);
io::Task<int> service_info(Context& context, const Flags& flags);
io::Task<int> service_delete(Context& context, const Flags& flags);
io::Task<int> quota_apply(Context& context, const Flags& flags);
io::Task<int> quota_delete(Context& context, const Flags& flags);
io::Task<int> quota_init(Context& context, const Flags& flags);
io::Task<int> quota_inspect(Context& context, const Flags& flags);
io::Task<int> quota_status(Context& context, const Flags& flags);
io::Task<int> var_lock(Context& context, const Flags& flags);

}  // namespace steppe::cli
