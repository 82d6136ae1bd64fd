#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class Job;
}

namespace steppe::cli {

void add_compose_commands(std::vector<Command>& all);

// Docker has the options of a project before the verb: `compose -f FILE up` becomes `compose up -file FILE`.
void put_compose_verb_first(std::vector<std::string>& words);

// Prints the table of `compose ps`.
io::Task<Result<>> show_project(Context& context, const schema::Job& job);

io::Task<int> compose_up(Context& context, const Flags& flags);
io::Task<int> compose_down(Context& context, const Flags& flags);

}  // namespace steppe::cli
