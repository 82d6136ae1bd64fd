#pragma once

#include <string>

#include "agent/cli/declared_blocks/json_tree.h"

namespace steppe::cli::declared::kinds {

// Says what `cluster apply` waits for, given the status of a profile that is moving.
std::string describe_profile_update(const Json& status);

}  // namespace steppe::cli::declared::kinds
