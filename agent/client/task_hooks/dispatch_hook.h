#pragma once

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Writes the payload of a dispatched job to the file that `dispatch_payload` names, beneath local/. Null without one.
std::unique_ptr<TaskHook> make_dispatch_hook(const TaskHookContext& context, const TaskInput& input);

}  // namespace steppe::client
