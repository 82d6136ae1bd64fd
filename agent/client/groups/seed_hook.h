#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/fetch/fetcher.h"
#include "agent/volumes/turns.h"

namespace steppe::client {

class ContainerHost;

// Brings the seeds of a container's mounts into their volumes, and gives each instance of a project its own tree. It must
// come after the gate, which waits for earlier writers and for missing data. All tasks of a node share `turns`.
std::unique_ptr<TaskHook> make_seed_hook(const TaskHookContext& context, const TaskInput& input, ContainerHost* host,
                                         ArtifactFetcher& fetcher, std::shared_ptr<volumes::Turns> turns);

}  // namespace steppe::client
