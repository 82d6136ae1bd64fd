#pragma once

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {
class ContainerHost;
}

namespace steppe::client::docker {

class NodeContainers;

// Shows a container on the node's Docker sockets. Null for other tasks, and on a node where no task can have a socket.
std::unique_ptr<TaskHook> make_listing_hook(const TaskHookContext& context, const TaskInput& input,
                                            NodeContainers* containers, ContainerHost* host);

}  // namespace steppe::client::docker
