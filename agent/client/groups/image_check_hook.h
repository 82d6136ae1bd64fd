#pragma once

#include <memory>

#include "agent/client/containers/image_checks.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Keeps the HEALTHCHECK of a container's image in `checks`, also for the next agent, if the task has a check. Otherwise
// it says once that the image's is not run. It comes after the image's hook. Null for other tasks.
std::unique_ptr<TaskHook> make_image_check_hook(const TaskHookContext& context, const TaskInput& input,
                                                std::shared_ptr<ImageChecks> checks);

}  // namespace steppe::client
