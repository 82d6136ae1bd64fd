#pragma once

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Parses a container's `config` block, once for all later hooks and the driver. It comes after every hook whose variables
// the block may use. Null for other tasks.
std::unique_ptr<TaskHook> make_container_config_hook(const TaskInput& input, const drivers::Driver* driver);

}  // namespace steppe::client
