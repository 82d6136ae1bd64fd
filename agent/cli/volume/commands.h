#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_volume_commands(std::vector<Command>& all);

io::Task<int> volume_list(Context& context, const Flags& flags);
io::Task<int> volume_status(Context& context, const Flags& flags);
io::Task<int> volume_init(Context& context, const Flags& flags);
io::Task<int> volume_delete(Context& context, const Flags& flags);
io::Task<int> volume_create(Context& context, const Flags& flags);
io::Task<int> volume_register(Context& context, const Flags& flags);
io::Task<int> volume_deregister(Context& context, const Flags& flags);
io::Task<int> volume_detach(Context& context, const Flags& flags);
io::Task<int> volume_claim_list(Context& context, const Flags& flags);
io::Task<int> volume_claim_delete(Context& context, const Flags& flags);
io::Task<int> volume_snapshot_create(Context& context, const Flags& flags);
io::Task<int> volume_snapshot_list(Context& context, const Flags& flags);
io::Task<int> volume_snapshot_delete(Context& context, const Flags& flags);
io::Task<int> plugin_list(Context& context, const Flags& flags);
io::Task<int> plugin_status(Context& context, const Flags& flags);

// The one dynamic host volume with this name, or whose id begins so.
io::Task<Result<std::string>> host_volume_id(Context& context, std::string prefix);
// Sends the values of -secret with every request from now on.
void send_csi_secrets(Context& context, const Flags& flags);

}  // namespace steppe::cli
