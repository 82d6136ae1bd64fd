#pragma once

#include <memory>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

class StartGate;

// Holds a task back until the groups in its `steppe_after` are ready, at its first start and after a reboot. The node
// decides by its own allocations where it can, so the order needs no server for groups that stay together. A main task
// then waits for the sidecars with `steppe_awaited`. Null for a task that waits for nothing.
std::unique_ptr<TaskHook> make_order_hook(const TaskHookContext& context, const TaskInput& input, StartGate& gate);

}  // namespace steppe::client
