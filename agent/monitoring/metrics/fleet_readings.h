#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Registers Node.FleetReadings and Node.FleetMetrics. The server keeps each node's last readings in memory, and asks a
// node again only when a caller finds them too old. So a node that nobody looks at sends nothing, and one that many
// scrape sends no more than for one. `core` and `nodes` outlive the dispatcher's calls.
void serve_fleet_readings(Core& core, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::server
