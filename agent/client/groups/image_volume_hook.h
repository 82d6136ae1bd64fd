#pragma once

#include <memory>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

class ContainerHost;

// Mounts a named volume at each VOLUME of the image. Null outside a Compose project. It must follow the image's hook, and
// come before those that look at the task's mounts.
std::unique_ptr<TaskHook> make_image_volume_hook(const TaskHookContext& context, const TaskInput& input,
                                                 ContainerHost* host);

}  // namespace steppe::client
