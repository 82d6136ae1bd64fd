#pragma once

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// In a job that gets no paths of the host, replaces each bind of a time zone file by a copy. Null for other jobs.
std::unique_ptr<TaskHook> make_time_zone_hook(const TaskHookContext& context, const TaskInput& input);

}  // namespace steppe::client
