#pragma once

#include "agent/client/context/task_volumes.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Lets a task of a group that fails over by itself run only while the leader renews its lease. The executor kills the
// task at the lease's end, also if the agent hangs. A lease counts from before its request was sent, and the leader
// counts from when it answers, so it ends here first. Null for other groups. `volumes` outlives the hook.
std::unique_ptr<TaskHook> make_lease_hook(const TaskHookContext& context, const TaskInput& input, TaskVolumes& volumes);

// Renews the allocation's lease, if it has one, while the machine shuts down. That keeps the servers from failing over.
io::Task<void> announce_shutdown(TaskVolumes& volumes, const schema::Allocation& alloc, io::Deadline deadline,
                                 const log::Logger& logger);

// Asks for a successor of an allocation that may overlap, while the machine shuts down. Returns when that serves, or
// none can come, and after 15 s at the latest. Returns at once for other allocations.
io::Task<void> await_handover(io::Loop& loop, TaskVolumes& volumes, const schema::Allocation& alloc,
                              const log::Logger& logger);

}  // namespace steppe::client
