#pragma once

#include "agent/cli/core/context.h"
#include "init/io/host_address.h"

namespace steppe::cli {

// Says how `target` reaches the agent at `place`. If the environment names a proxy for it, the direct route and the
// proxy's race, as for the agent itself, and `target.secure` decides which counts. Otherwise the name is looked up.
Result<> route_to_agent(Context& context, io::Network& network, const io::HostAddress& place, http::Target& target);

}  // namespace steppe::cli
