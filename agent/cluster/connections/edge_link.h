#pragma once

#include <memory>

#include "agent/endpoint/caller.h"
#include "agent/rpc/session.h"

// Sets the pace of an edge node's connection, which may be metered, slow and filled by a download (decision 0291).
namespace steppe::connections {

// Returns how long an answer may take before the connection counts as dead.
Duration edge_patience(Duration ping_interval);

// The node's heartbeats come once in each interval, so neither end pings while they arrive.
enum class EdgeEnd : uint8_t { kNode, kServer };
rpc::SessionLimits edge_limits(Duration ping_interval, EdgeEnd end);

// The same for a node's own connection, which also pings after `idle_pings` without a word, unless that is zero.
rpc::SessionLimits edge_node_limits(Duration ping_interval, Duration idle_pings);

// Calls over `session`. Standing watches wait for an hour, and other calls get at least edge_patience() unless they are
// in a hurry. A call during which nothing arrives for that long closes the session.
std::shared_ptr<endpoint::Caller> make_edge_caller(io::Loop& loop, std::shared_ptr<rpc::Session> session,
                                                   Duration ping_interval);

}  // namespace steppe::connections
