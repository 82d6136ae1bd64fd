#pragma once

#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::cli {

// Puts the files of content that lie anywhere below `folder` into the store of the server with this data directory, and
// returns their number. They are known by their names, and each is checked against its digest. Blocks.
Result<size_t> restore_content(const std::string& folder, const std::string& data_directory);

// Returns what to tell the owner if that store lacks some of these files, and otherwise nothing. Blocks.
std::string warning_of_lacking(const std::vector<std::string>& digests, const std::string& data_directory);

}  // namespace steppe::cli
