#pragma once

#include <string_view>
#include <vector>

#include "agent/cli/declared_blocks/block_type.h"

namespace steppe::cli::declared {

// Every block of cluster.hcl. Owners keep these files, so a name or a default never changes.
const std::vector<BlockType>& cluster_blocks();
// Requires that there is one of this name.
const BlockType& cluster_block(std::string_view name);

}  // namespace steppe::cli::declared
