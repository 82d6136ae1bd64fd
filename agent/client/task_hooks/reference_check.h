#pragma once

#include <memory>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Fails a task whose `config` names a ${meta.}, ${attr.}, ${node.} or ${NOMAD_} variable that does not exist, as Nomad
// does. It comes after all hooks that give variables. A task that has run before is not checked again.
std::unique_ptr<TaskHook> make_reference_check_hook();

}  // namespace steppe::client
