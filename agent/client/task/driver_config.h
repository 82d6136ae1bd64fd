#pragma once

#include <string>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// What the driver needs to start the attempt `id`: the job's settings, the task's open directories, and what the hooks
// have prepared.
Result<drivers::TaskConfig> driver_config(const TaskInput& input, std::string id, HookOutput prepared);

}  // namespace steppe::client
