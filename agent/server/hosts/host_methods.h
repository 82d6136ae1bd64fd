#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/membership/replica.h"

namespace steppe::server {

// Adds Cluster.Leave and Cluster.AdminToken, which a member's secret authorises. `replica` outlives the dispatcher's calls.
void serve_hosts(Replica& replica, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::server
