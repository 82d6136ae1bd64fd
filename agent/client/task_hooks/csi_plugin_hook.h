#pragma once

#include "agent/client/context/task_plugins.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// For a task with a `csi_plugin` block: makes its directories, and offers it to the node while it runs. A plugin that does
// not become healthy in time fails its task. Null for other tasks, and without `plugins`.
std::unique_ptr<TaskHook> make_csi_plugin_hook(const TaskHookContext& context, const TaskInput& input,
                                               TaskPlugins* plugins);

}  // namespace steppe::client
