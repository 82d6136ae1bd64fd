#pragma once

#include "agent/cli/core/command.h"

namespace steppe::cli {

io::Task<int> cluster_checklist(Context& context, const Flags& flags);

// Ends the output of a command that has made a cluster. It does not fail, since the cluster runs.
io::Task<void> print_missing_items(Context& context);

}  // namespace steppe::cli
