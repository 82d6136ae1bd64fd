#pragma once

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/telemetry/report.h"

// Shows a client's connection to its servers, and what it has cost. Both run on the pool's loop.
namespace steppe::agent {

// Serves /v1/client/link. `loop` and `pool` outlive all calls.
void serve_link(io::Loop& loop, const connections::Pool& pool, endpoint::Dispatcher& dispatcher);

void report_link(const Clock& clock, const connections::LinkRecord& link, telemetry::Report& into);

}  // namespace steppe::agent
