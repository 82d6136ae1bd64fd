#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/client/task_sources/task_sources.h"

namespace steppe::client {

// Reads a task's `secret` blocks. Each names a variable or a secret of Vault, whose items the task's fields then have as
// ${secret.NAME.KEY}. They are read before each attempt, with the task's own identity, and kept in memory alone. Null
// without any.
std::unique_ptr<TaskHook> make_secrets_hook(const TaskHookContext& context, const TaskInput& input,
                                            std::shared_ptr<TaskSources> sources);

}  // namespace steppe::client
