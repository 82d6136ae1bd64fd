#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Names, on the standard error, the tasks that hold an old value of the variable, and the commands that restart them.
// Prints nothing if the servers do not tell, as Nomad's do not.
io::Task<void> warn_of_old_values(Context& context, std::string space, std::string path);

}  // namespace steppe::cli
