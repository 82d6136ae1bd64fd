#pragma once

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `volume list -all`. It warns of what it could not read, and fails if that is everything.
io::Task<int> list_all_volumes(Context& context, const Flags& flags);

}  // namespace steppe::cli
