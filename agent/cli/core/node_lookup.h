#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/model/node_names/node_names.h"

namespace steppe::cli {

// Applies model::resolve_node(), and asks for the members if it needs them. Most commands call find_node() instead.
io::Task<std::vector<std::string>> nodes_meant(Context& context, const std::vector<model::NamedNode>& nodes,
                                               model::NodeWord word);

// As find_node(), but a whole id is not looked up, so it needs neither a leader nor the right to list nodes.
io::Task<Result<std::string>> node_by_name_or_id(Context& context, std::string word);

}  // namespace steppe::cli
