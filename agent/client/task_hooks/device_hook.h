#pragma once

#include "agent/client/hooks/task_hook.h"
#include "drivers/api/device_host.h"

namespace steppe::client {

// (blocks) Fails while a task of the allocation holds its update lock.
using TakeUpdateLock = Result<kernel::Fd> (*)(const kernel::Beneath& alloc_dir);

// Waits until the devices that the scheduler has given the task can be used, and names them in its environment. Null on a
// node without devices, and for a task that can have none. A task that asks for all devices gets the healthy ones, and
// the hook restarts it when those change.
std::unique_ptr<TaskHook> make_device_hook(const TaskHookContext& context, const TaskInput& input,
                                           drivers::DeviceHost* devices, TakeUpdateLock take_lock);

// Gives the task those devices and what a container names itself: their nodes, and the libraries of their drivers. It
// comes after the image, whose environment may name cards.
std::unique_ptr<TaskHook> make_device_grant_hook(const TaskInput& input, const drivers::DeviceHost* devices);

}  // namespace steppe::client
