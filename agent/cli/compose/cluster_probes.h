#pragma once

#include <string>

#include "agent/cli/core/command.h"

// Learns what a pool's nodes can do from the plan of a job that is never registered. That needs no right to read nodes.
// Without a pool, the namespace's default is meant.
namespace steppe::cli {

io::Task<Result<bool>> some_node_allows_host_paths(Context& context, std::string pool);
// Whether the servers, or all nodes of the pool, know only the first edition of Compose projects.
io::Task<bool> has_only_first_edition(Context& context, std::string pool);

}  // namespace steppe::cli
