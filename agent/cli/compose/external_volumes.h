#pragma once

#include <set>
#include <string>

#include "agent/cli/compose/commands.h"

namespace steppe::cli {

// Those of `external` that the project's present job does not mount. A project keeps the volumes that it runs with.
std::set<std::string> new_external_volumes(std::set<std::string> external, const schema::Job& present);

// Fails with kNotFound if no node has one of these named volumes. It only warns if it cannot ask every node.
io::Task<Result<>> require_external_volumes(Context& context, std::set<std::string> missing);

// Erases the named volumes that some node has. Returns whether every node has answered.
io::Task<bool> erase_existing_volumes(Context& context, std::set<std::string>& missing);

}  // namespace steppe::cli
