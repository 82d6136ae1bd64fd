#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_acl_commands(std::vector<Command>& all);

io::Task<int> acl_bootstrap(Context& context, const Flags& flags);
io::Task<int> acl_policy_list(Context& context, const Flags& flags);
io::Task<int> acl_policy_info(Context& context, const Flags& flags);
io::Task<int> acl_policy_apply(Context& context, const Flags& flags);
io::Task<int> acl_policy_delete(Context& context, const Flags& flags);
io::Task<int> acl_token_list(Context& context, const Flags& flags);
io::Task<int> acl_token_self(Context& context, const Flags& flags);
io::Task<int> acl_token_info(Context& context, const Flags& flags);
io::Task<int> acl_token_create(Context& context, const Flags& flags);
io::Task<int> acl_token_delete(Context& context, const Flags& flags);
io::Task<int> acl_policy_self(Context& context, const Flags& flags);
io::Task<int> acl_token_update(Context& context, const Flags& flags);

}  // namespace steppe::cli
