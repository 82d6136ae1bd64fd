#pragma once

#include <span>
#include <string>

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

// Reads a Steppe or a Nomad, writes its folder, and prints what was left out. Returns false if that has a job which
// could not be written. kExists if `root` has declarations.
io::Task<Result<bool>> export_cluster(Context& context, std::span<const Kind> kinds, std::string root,
                                      std::vector<std::string> public_inputs);

}  // namespace steppe::cli::declared
