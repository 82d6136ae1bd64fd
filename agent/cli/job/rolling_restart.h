#pragma once

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `job restart` with -rolling, -detach or -cancel: the servers do the work.
io::Task<int> rolling_restart(Context& context, const Flags& flags);

}  // namespace steppe::cli
