#pragma once

#include <string>

#include "agent/cli/core/context.h"

namespace steppe::cli::declared {

// Returns "0a1b2c3d4e5f", or "0a1b2c3d4e5f with changes". It is "" without git, or outside a repository.
io::Task<std::string> git_commit_of(Context& context, std::string folder);

}  // namespace steppe::cli::declared
