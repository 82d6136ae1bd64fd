#pragma once

#include "agent/cli/core/context.h"

namespace steppe::cli {

// After a command has failed with "Permission denied": says which capability the token lacks for the last request. The
// API's own answer stays as Nomad's, which programs match on.
io::Task<void> explain_denial(Context& context);

}  // namespace steppe::cli
