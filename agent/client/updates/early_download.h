#pragma once

#include "agent/client/alloc/alloc_runner.h"
#include "agent/client/containers/node_images.h"
#include "agent/fetch/fetcher.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

// All of these outlive a download.
struct DownloadParts {
  const ClientContext& context;
  ArtifactFetcher& artifacts;
  NodeImages* images = nullptr;
};

// Returns the tasks of the job's version `next`, as far as the allocation that it will replace can tell.
std::vector<TaskInput> future_tasks(const ClientContext& context, const AllocRunner& running, schema::Job next);

// Returns the tasks of an allocation that has no runner on this node.
std::vector<TaskInput> tasks_before_start(const ClientContext& context,
                                          const std::shared_ptr<const schema::Allocation>& alloc);

// Brings the task's image and artifacts to the node. It leaves out what only the new allocation can name. That
// allocation has the instance_key() `instance`.
io::Task<Result<>> download_early(DownloadParts parts, TaskInput task, std::string instance,
                                  std::function<void(std::string)> progress, std::stop_token stop);

}  // namespace steppe::client
