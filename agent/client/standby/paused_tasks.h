#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/client/volumes/path_uses.h"

namespace steppe::client {

// An attempt of a task. It is looked up anew after each wait, since its allocation may be removed meanwhile.
struct RunningTask {
  std::string alloc_id, name;
  uint64_t attempt = 0;
  friend auto operator<=>(const RunningTask&, const RunningTask&) = default;
};

// The tasks with a process, of all allocations that use one of the paths. kUnavailable until the agent knows its tasks.
Result<std::set<RunningTask>> tasks_using(const NodeLink& node, const PathUses& uses,
                                          const std::vector<std::string>& paths, PathUse::Reach reach);

// Pauses tasks until one deadline, which their executors keep. Loop thread of the client.
class PausedTasks {
 public:
  explicit PausedTasks(const NodeLink& node) : node_(node) {}

  // resume() must follow, also after an error.
  io::Task<Result<>> pause(std::set<RunningTask> tasks, MonoTime until);
  // Fails unless each task has been paused until now.
  io::Task<Result<>> resume();

 private:
  const NodeLink& node_;
  std::vector<RunningTask> asked_;
};

}  // namespace steppe::client
