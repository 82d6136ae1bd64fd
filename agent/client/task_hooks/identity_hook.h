#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/client/task_sources/task_sources.h"

namespace steppe::client {

// Gives a task the workload identities that it asks for, in files and variables, and its socket of the API. Renews those
// that have a ttl. Null for a task that sees none. `servers` may be null.
std::unique_ptr<TaskHook> make_identity_hook(const TaskHookContext& context, const TaskInput& input,
                                             std::shared_ptr<TaskSources> sources, WorkloadLink* servers);

}  // namespace steppe::client
