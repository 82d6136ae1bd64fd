#pragma once

#include <string>

#include "init/base/result.h"

namespace steppe::network {

// Removes what a stopped agent has added to the host's network: its nftables table, its rules in other tables, and its
// bridges. It leaves all of it to an agent that runs with these bridges, and keeps a bridge that has another program's
// links. Blocks, and may be repeated.
Result<> remove_from_host(const std::string& group_bridge, const std::string& container_bridge);

}  // namespace steppe::network
