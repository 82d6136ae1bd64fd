#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/client/task_sources/task_sources.h"

namespace steppe::client {

// Holds a task's Vault token: logs in with the task's workload identity before the first attempt, renews the token for as
// long as the task lives, logs in again when that fails, and revokes it at the end. Null without a `vault` block.
std::unique_ptr<TaskHook> make_vault_hook(const TaskHookContext& context, const TaskInput& input,
                                          std::shared_ptr<TaskSources> sources);

}  // namespace steppe::client
