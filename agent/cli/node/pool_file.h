#pragma once

#include <string>

#include "agent/schema/api.pb.h"
#include "init/base/result.h"

namespace steppe::cli {

// Reads the file of `node pool apply`. Errors name file and line.
Result<schema::NodePoolView> read_pool_file(const std::string& path, bool json);

}  // namespace steppe::cli
