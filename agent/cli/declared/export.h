#pragma once

#include <span>
#include <string>

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

// Reads a Steppe or a Nomad, writes its folder, and prints what was left out. kExists if `root` has declarations.
io::Task<Result<>> export_cluster(Context& context, std::span<const Kind> kinds, std::string root,
                                  std::vector<std::string> public_inputs);

}  // namespace steppe::cli::declared
