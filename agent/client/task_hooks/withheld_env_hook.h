#pragma once

#include <memory>
#include <string>
#include <vector>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Tells in an event which of the agent's `withheld` variables the task's text uses, unless the task has them from
// elsewhere. It does so for a running task too, which may have had them at its start.
// Null if the text names none.
std::unique_ptr<TaskHook> make_withheld_env_hook(const TaskHookContext& context, const TaskInput& input,
                                                 const std::vector<std::string>& withheld);

}  // namespace steppe::client
