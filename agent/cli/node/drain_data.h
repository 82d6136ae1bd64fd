#pragma once

#include <string>

#include "agent/cli/core/command.h"

// These are the parts of `node drain -move-data`.
namespace steppe::cli {

// Lists what will stay on the node. It fails if the servers cannot move data, before anything is drained.
io::Task<Result<>> announce_data_moves(Context& context, std::string node_id);
// Returns when all volumes have moved, or with an error when the rest will not.
io::Task<Result<>> follow_data_moves(Context& context, std::string node_id);

}  // namespace steppe::cli
