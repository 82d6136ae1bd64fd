#pragma once

#include <memory>

#include "agent/client/hooks/alloc_hook.h"
#include "agent/client/hooks/task_hook.h"

// Take tasks through the StartGate, which outlives the hooks. Each is null where there is nothing to wait for.
namespace steppe::client {

class StartGate;

// It comes after the downloads, which so go on while the old task stops, and before the task's ports are mapped.
std::unique_ptr<TaskHook> make_gate_hook(const TaskHookContext& context, const TaskInput& input, StartGate& gate,
                                         const drivers::Driver* driver);

// A group's own network maps its ports before any task is prepared, and would take them from a task that still serves.
std::unique_ptr<AllocHook> make_group_ports_hook(const AllocHookContext& context, const AllocInput& input,
                                                 StartGate& gate);

}  // namespace steppe::client
