#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Registers Logs.Search: the server asks the nodes, merges their lines by time and names those that gave no answer. To
// follow, it asks again each second from the positions that they returned. `core` and `nodes` outlive the dispatcher's calls.
void serve_log_search(Core& core, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::server
