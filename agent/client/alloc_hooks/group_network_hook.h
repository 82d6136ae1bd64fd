#pragma once

#include "agent/client/containers/node_networks.h"
#include "agent/client/hooks/alloc_hook.h"

namespace steppe::client {

// Makes the group's network namespace, reports its address, and at the end removes it with those of the tasks. The node
// finds the namespaces again after an agent's restart. Null without `networks`.
std::unique_ptr<AllocHook> make_group_network_hook(const AllocInput& input, NodeNetworks* networks);

}  // namespace steppe::client
