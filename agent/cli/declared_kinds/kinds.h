#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/declared_base/kind.h"
#include "agent/cli/declared_blocks/block_reader.h"

namespace steppe::cli::declared {

// All kinds but jobs, their grants and Compose projects.
std::vector<Kind> cluster_kinds();

// The blocks of one type in the shared file, if there is one. The first call checks the whole file.
Result<std::vector<Block>> blocks_in(Folder& folder, std::string_view type);

// Returns "" without a `folder` block.
Result<std::string> folder_name(Folder& folder);
std::string folder_block(std::string_view name);

}  // namespace steppe::cli::declared
