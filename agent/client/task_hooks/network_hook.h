#pragma once

#include "agent/client/containers/node_networks.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Puts a task into its group's network namespace, or a container into one of its own, and gives it its host name,
// /etc/hosts and /etc/resolv.conf. The namespaces belong to the allocation (group_network_hook.h). Null without `networks`.
std::unique_ptr<TaskHook> make_network_hook(const TaskHookContext& context, NodeNetworks* networks);

}  // namespace steppe::client
