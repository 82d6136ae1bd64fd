#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_operator_commands(std::vector<Command>& all);

io::Task<int> server_join(Context& context, const Flags& flags);
io::Task<int> server_force_leave(Context& context, const Flags& flags);
io::Task<int> cluster_finalize(Context& context, const Flags& flags);
io::Task<int> raft_list_peers(Context& context, const Flags& flags);
io::Task<int> raft_remove_peer(Context& context, const Flags& flags);
io::Task<int> raft_transfer_leadership(Context& context, const Flags& flags);
io::Task<int> autopilot_get(Context& context, const Flags& flags);
io::Task<int> autopilot_set(Context& context, const Flags& flags);
io::Task<int> autopilot_health(Context& context, const Flags& flags);
io::Task<int> agent_info(Context& context, const Flags& flags);
io::Task<int> operator_api(Context& context, const Flags& flags);
io::Task<int> operator_metrics(Context& context, const Flags& flags);
io::Task<int> scheduler_get_config(Context& context, const Flags& flags);
io::Task<int> scheduler_set_config(Context& context, const Flags& flags);
io::Task<int> agent_monitor(Context& context, const Flags& flags);
io::Task<int> root_keyring_list(Context& context, const Flags& flags);
io::Task<int> root_keyring_rotate(Context& context, const Flags& flags);
io::Task<int> root_keyring_remove(Context& context, const Flags& flags);
io::Task<int> gossip_keyring_generate(Context& context, const Flags& flags);
io::Task<int> gossip_keyring_list(Context& context, const Flags& flags);
io::Task<int> gossip_keyring_install(Context& context, const Flags& flags);
io::Task<int> gossip_keyring_use(Context& context, const Flags& flags);
io::Task<int> gossip_keyring_remove(Context& context, const Flags& flags);
io::Task<int> snapshot_save(Context& context, const Flags& flags);
io::Task<int> snapshot_restore(Context& context, const Flags& flags);
io::Task<int> node_config(Context& context, const Flags& flags);
io::Task<int> node_identity_get(Context& context, const Flags& flags);
io::Task<int> node_identity_renew(Context& context, const Flags& flags);
io::Task<int> license_get(Context& context, const Flags& flags);
io::Task<int> quota_list(Context& context, const Flags& flags);
io::Task<int> sentinel_list(Context& context, const Flags& flags);
io::Task<int> recommendation_list(Context& context, const Flags& flags);
io::Task<int> snapshot_inspect(Context& context, const Flags& flags);
io::Task<int> snapshot_state(Context& context, const Flags& flags);
io::Task<int> cluster_recover(Context& context, const Flags& flags);
io::Task<int> root_keyring_recover(Context& context, const Flags& flags);
io::Task<int> root_keyring_recovery_key(Context& context, const Flags& flags);
io::Task<int> node_intro_create(Context& context, const Flags& flags);

}  // namespace steppe::cli
