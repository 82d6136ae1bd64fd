#pragma once

#include "agent/server/core/core.h"
#include "init/io/stream.h"

namespace steppe::server {

// Withdraws the instances of hosts that have lost their power or link, as a duty of the leader (decision 0281).
//
// Silence alone (Core::suspects) may be an agent that restarts while its tasks serve on. So the leader also connects to
// the node's address, at its agent's port and at some of its services' ports. A host that accepts or refuses any of
// these has a running kernel. Only one that answers none is dead.
io::Task<void> withdraw_dead_hosts(Core& core, io::Network& network, std::stop_token stop);

}  // namespace steppe::server
