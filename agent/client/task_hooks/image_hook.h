#pragma once

#include "agent/client/containers/node_images.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Pulls or loads a container's image. It stays on the node until the allocation releases it (image_use_hook.h). Null for
// other tasks, and without `images`.
std::unique_ptr<TaskHook> make_image_hook(const TaskHookContext& context, const TaskInput& input, NodeImages* images);

}  // namespace steppe::client
