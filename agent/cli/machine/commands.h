#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_machine_commands(std::vector<Command>& all);

io::Task<int> machine_info(Context& context, const Flags& flags);
io::Task<int> machine_dmesg(Context& context, const Flags& flags);
io::Task<int> machine_logs(Context& context, const Flags& flags);
io::Task<int> machine_services(Context& context, const Flags& flags);
io::Task<int> machine_disks(Context& context, const Flags& flags);
io::Task<int> machine_mounts(Context& context, const Flags& flags);
io::Task<int> machine_processes(Context& context, const Flags& flags);
io::Task<int> machine_time(Context& context, const Flags& flags);
io::Task<int> machine_slots(Context& context, const Flags& flags);
io::Task<int> machine_reboot(Context& context, const Flags& flags);
io::Task<int> machine_poweroff(Context& context, const Flags& flags);
io::Task<int> machine_stage(Context& context, const Flags& flags);
io::Task<int> machine_try(Context& context, const Flags& flags);
io::Task<int> machine_bless(Context& context, const Flags& flags);
io::Task<int> machine_repair(Context& context, const Flags& flags);
io::Task<int> machine_report(Context& context, const Flags& flags);
io::Task<int> machine_revert(Context& context, const Flags& flags);
io::Task<int> machine_forgive(Context& context, const Flags& flags);
io::Task<int> machine_validate(Context& context, const Flags& flags);
io::Task<int> machine_kexec(Context& context, const Flags& flags);
io::Task<int> machine_install(Context& context, const Flags& flags);
io::Task<int> machine_wipe(Context& context, const Flags& flags);
io::Task<int> machine_extension_add(Context& context, const Flags& flags);
io::Task<int> machine_extension_list(Context& context, const Flags& flags);
io::Task<int> machine_extension_remove(Context& context, const Flags& flags);
io::Task<int> machine_config_get(Context& context, const Flags& flags);
io::Task<int> machine_configure(Context& context, const Flags& flags);
io::Task<int> machine_config_apply(Context& context, const Flags& flags);

// Makes the machine's verbs go to the node of that name, id or beginning of an id.
io::Task<Result<>> aim_at_machine(Context& context, std::string node);

io::Task<int> machine_debug(Context& context, const Flags& flags);

}  // namespace steppe::cli
