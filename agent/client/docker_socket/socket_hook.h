#pragma once

#include "agent/client/hooks/task_hook.h"

namespace steppe::drivers {
struct ContainerMount;
}

namespace steppe::client::docker {

class NodeContainers;

// Whether the mount binds a path at which Docker or podman usually listens. Pure.
bool binds_daemon_socket(const drivers::ContainerMount& mount);

// Replaces such binds by a socket of the task's own, unless the host has a socket there, and serves it. The task's
// executor keeps the socket open, so connections wait for the next agent. Null for a task that is no container.
std::unique_ptr<TaskHook> make_socket_hook(const TaskHookContext& context, const TaskInput& input,
                                           NodeContainers* containers);

}  // namespace steppe::client::docker
