#pragma once

#include "agent/client/context/client_context.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Refuses a task whose driver the node lacks, whose user it denies, or whose `config` block is wrong. `driver` may be null.
std::unique_ptr<TaskHook> make_validation_hook(const drivers::Driver* driver, const UserRules& users);

}  // namespace steppe::client
