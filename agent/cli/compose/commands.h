#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class Job;
}

namespace steppe::cli {

void add_compose_commands(std::vector<Command>& all);

// Prints the table of `compose ps`, for these tasks or for all.
io::Task<Result<>> show_project(Context& context, const schema::Job& project, std::set<std::string> tasks = {});

// What `exec` and `run` read alike: the words after the service, NAME=VALUE for each -e, and -i and -t for `alloc exec`.
std::vector<std::string> command_after_service(const Flags& flags);
std::vector<std::string> variables_of_flags(const Context& context, const Flags& flags);
std::vector<std::string> terminal_options(const Flags& flags);

io::Task<int> compose_up(Context& context, const Flags& flags);
io::Task<int> compose_down(Context& context, const Flags& flags);
io::Task<int> compose_run(Context& context, const Flags& flags);
io::Task<int> compose_exec(Context& context, const Flags& flags);
io::Task<int> compose_copy(Context& context, const Flags& flags);
io::Task<int> compose_stop(Context& context, const Flags& flags);
io::Task<int> compose_start(Context& context, const Flags& flags);
io::Task<int> compose_restart(Context& context, const Flags& flags);
io::Task<int> compose_pull(Context& context, const Flags& flags);
io::Task<int> compose_ps(Context& context, const Flags& flags);
io::Task<int> compose_list(Context& context, const Flags& flags);
io::Task<int> compose_logs(Context& context, const Flags& flags);
io::Task<int> compose_config(Context& context, const Flags& flags);
io::Task<int> compose_convert(Context& context, const Flags& flags);

}  // namespace steppe::cli
