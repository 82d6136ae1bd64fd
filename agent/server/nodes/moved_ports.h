#pragma once

#include <map>
#include <string>

#include "agent/server/core/core.h"

// An allocation's ports are on an address of its node, and so are its services, port maps and NOMAD_ADDR_ variables.
// When the node gets another address, the allocation is replaced as by `alloc stop`. Its home stays what it was. On an
// edge node, whose address changes often, it goes on and its ports move instead.
namespace steppe::server {

// Says whether a port is on an address that `node` has given up for another one. A node that has no other address of
// that family, or only loopback, may get its lease back.
bool ports_have_moved(const schema::AllocatedResources& resources, const schema::Node& node);

// Returns the resources with each such port on another address of the node, of the same host network if there is one.
// `networks` gives the host network of a port's label.
schema::AllocatedResources with_moved_ports(schema::AllocatedResources resources, const schema::Node& node,
                                            const std::map<std::string, std::string>& networks);

// Runs after each registration, and may be repeated. Batch allocations run to their end.
io::Task<endpoint::Outcome<>> replace_moved_allocs(Core& core, NodeId id, const schema::Node& node);

}  // namespace steppe::server
