#pragma once

#include "agent/client/hooks/alloc_hook.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// How the runners get their hooks without knowing them. agent/client/hook_list.cc has the node's list.
struct HookFactories {
  AllocHookFactory for_alloc;
  TaskHookFactory for_task;
};

}  // namespace steppe::client
