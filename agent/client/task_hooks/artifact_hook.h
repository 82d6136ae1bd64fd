#pragma once

#include "agent/client/hooks/task_hook.h"
#include "agent/fetch/fetcher.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

// kEphemeralDisk: on a node that ends allocations which are over it, no artifact may be larger than the group's disk.
enum class ArtifactLimit : uint8_t { kNode, kEphemeralDisk };

// Fetches a task's artifacts before its first attempt, and again those in secrets/ when that was lost. Null without any.
std::unique_ptr<TaskHook> make_artifact_hook(const TaskHookContext& context, const TaskInput& input,
                                             ArtifactFetcher& fetcher, ArtifactLimit limit);

inline constexpr Duration kArtifactTimeLimit = std::chrono::hours(24);  // The fetcher has the node's own limits.

ArtifactFetcher::Request artifact_request(const TaskInput& input, const schema::TaskArtifact& artifact,
                                          ArtifactLimit limit);

// Artifacts that were fetched ahead for the allocation's instance are staged under this key.
std::string staging_key_of_instance(const schema::Allocation& alloc);

}  // namespace steppe::client
