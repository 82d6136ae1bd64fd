#pragma once

#include <vector>

#include "agent/cli/core/command.h"
#include "agent/cli/core/show.h"

namespace steppe::schema {
class NodeListReply;
}

namespace steppe::cli {

// Adds columns to a list that has edge nodes. `rows` has the heading, and then a row for each of `nodes`.
io::Task<void> add_fleet_columns(Context& context, const schema::NodeListReply& nodes, std::vector<Row>& rows);

}  // namespace steppe::cli
