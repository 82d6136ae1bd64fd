#pragma once

#include "agent/client/context/task_volumes.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Opens the volumes that a task mounts, and waits for the disks and shares behind the host paths that a container binds.
// The node unmounts them when the allocation has ended. Null for a task that can have neither.
std::unique_ptr<TaskHook> make_volume_hook(const TaskHookContext& context, const TaskInput& input,
                                           TaskVolumes& volumes);

}  // namespace steppe::client
