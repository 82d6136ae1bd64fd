#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/client/services/service_mesh.h"

namespace steppe::client {

// Keeps the certificate and the routes of a Connect sidecar up to date, in its files. While the agent or the servers are
// away the files stay as they are, and the sidecar works on with them. Null for other tasks, and without a `mesh`.
std::unique_ptr<TaskHook> make_sidecar_hook(const TaskHookContext& context, const TaskInput& input, ServiceMesh* mesh);

}  // namespace steppe::client
