#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/client/task_sources/task_sources.h"

namespace steppe::client {

// Tells a task how to reach Consul's API on this node: its token where ACLs are on, and the address in a group with a
// native Connect service. Null without a `catalog`.
std::unique_ptr<TaskHook> make_consul_hook(const TaskHookContext& context, const TaskInput& input,
                                           std::shared_ptr<TaskSources> sources, const CatalogReader* catalog);

}  // namespace steppe::client
