#pragma once

#include "agent/client/client.h"
#include "agent/endpoint/dispatcher.h"
#include "init/io/stream.h"

namespace steppe::schema {
class AllocNetworkStatus;
}

namespace steppe::client {

// Finds where the node reaches a port of the allocation. `port` is a label, or the number inside or outside.
endpoint::Outcome<io::Address> forwarded_address(const schema::Allocation& alloc,
                                                 const schema::AllocNetworkStatus& network, const std::string& port);

// Answers Allocations.PortForward for a caller that may exec in the allocation's namespace. It uses `alloc` only before
// its first wait.
io::Task<endpoint::Outcome<>> forward_port(io::Loop& loop, const AllocRunner& alloc,
                                           const schema::PortForwardRequest& request, const endpoint::Call& call,
                                           endpoint::Stream& stream);

// Answers Allocations.Relay, which only servers call. They have checked that the port, a number, is a route's.
io::Task<endpoint::Outcome<>> relay_to_port(io::Loop& loop, const AllocRunner& alloc,
                                            const schema::PortForwardRequest& request, const endpoint::Call& call,
                                            endpoint::Stream& stream);

}  // namespace steppe::client
