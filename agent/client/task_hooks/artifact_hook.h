#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/fetch/fetcher.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

// kEphemeralDisk: on a node that ends allocations which are over it, no copy may be larger than the group's disk.
enum class ArtifactLimit : uint8_t { kNode, kEphemeralDisk };

// Fetches a task's artifacts before its first attempt, and again those in secrets/ when that was lost. Null without any.
std::unique_ptr<TaskHook> make_artifact_hook(const TaskHookContext& context, const TaskInput& input,
                                             ArtifactFetcher& fetcher, ArtifactLimit limit);

ArtifactFetcher::Request artifact_request(const TaskInput& input, const schema::TaskArtifact& artifact,
                                          ArtifactLimit limit);

// Names the allocation's instance in the cache of artifacts. Its successors have the same key, also on another node.
std::string instance_key(const schema::Allocation& alloc);

}  // namespace steppe::client
