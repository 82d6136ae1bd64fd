#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/core/context.h"
#include "init/io/task.h"

namespace steppe::agent {

// What a shell asks at the tab key, in the way of bash's `complete -C PROGRAM` that Nomad's command line uses too: the program is run
// with the line in COMP_LINE and the cursor's place in COMP_POINT, and prints what may stand there, a line each. The shell
// completes file names where nothing is printed (`complete -o default`).
struct Completion {
  std::vector<std::string> words;  // that may stand there, in order
  std::string ids;  // besides, ids of these (a context of /v1/search: "jobs"), and
  std::string prefix;  // how they begin
};
// `line` ends at the cursor.
Completion complete(std::string_view line);

// The line up to the cursor.
std::string line_to_complete(const cli::Environment& environment);

// Prints it, ids of the agent's cluster among it. An agent that does not answer has none.
io::Task<int> print_completion(cli::Context& context);

}  // namespace steppe::agent
