#pragma once

#include <memory>

#include "agent/client/containers/node_networks.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Looks behind a started task's mapped ports until each has a listener. An event says which has none, and another when
// that ends. It opens no connection. Null for a group without ports.
std::unique_ptr<TaskHook> make_port_hook(const TaskHookContext& context, const TaskInput& input,
                                         NodeNetworks* networks);

}  // namespace steppe::client
