#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

void add_secure_commands(std::vector<Command>& all);

// What these commands do. An error is printed as one line, and the exit code is 1.
using Step = io::Task<Result<>>;

Step cluster_init(Context& context, const Flags& flags);
Step cluster_join(Context& context, const Flags& flags);
Step cluster_adopt(Context& context, const Flags& flags);
Step cluster_leave(Context& context, const Flags& flags);
Step cluster_stop_host(Context& context, const Flags& flags);
Step cluster_admin_token(Context& context, const Flags& flags);
Step cluster_restore(Context& context, const Flags& flags);

Step cluster_token_create(Context& context, const Flags& flags);
Step cluster_token_list(Context& context, const Flags& flags);
Step cluster_token_revoke(Context& context, const Flags& flags);
Step cluster_member_list(Context& context, const Flags& flags);
Step cluster_member_remove(Context& context, const Flags& flags);
Step cluster_member_update(Context& context, const Flags& flags);
Step cluster_member_rename(Context& context, const Flags& flags);
Step cluster_member_promote(Context& context, const Flags& flags);
Step cluster_member_demote(Context& context, const Flags& flags);
Step cluster_ca_show(Context& context, const Flags& flags);
Step cluster_ca_rotate(Context& context, const Flags& flags);
Step cluster_ca_retire(Context& context, const Flags& flags);

Step cluster_address_list(Context& context, const Flags& flags);
Step cluster_address_add(Context& context, const Flags& flags);
Step cluster_address_remove(Context& context, const Flags& flags);

Step context_add(Context& context, const Flags& flags);
Step context_list(Context& context, const Flags& flags);
Step context_use(Context& context, const Flags& flags);
Step context_remove(Context& context, const Flags& flags);
Step context_env(Context& context, const Flags& flags);

}  // namespace steppe::cli
