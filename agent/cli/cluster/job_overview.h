#pragma once

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Prints the first section of `status JOB`. There is none with -json, under the name `nomad`, or if the servers give none.
io::Task<void> print_overview(Context& context, const Flags& flags);

}  // namespace steppe::cli
