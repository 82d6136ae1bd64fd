#pragma once

#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/client/hooks/task_input.h"
#include "agent/schema/job.pb.h"
#include "init/io/wait.h"

namespace steppe::client {

// Returns the id of the ArtifactView that may show the artifact, or "" if the task must get a copy.
std::string view_of_destination(const TaskInput& input, const schema::TaskArtifact& artifact);

// A task's ArtifactViews during one preparation. Its artifacts are fetched between begin() and show(), while its
// directories are plain ones. Loop thread only.
class TaskViews {
 public:
  // Both outlive it.
  TaskViews(io::Loop& loop, const TaskInput& input) : loop_(loop), input_(input) {}

  // Discards the views of a preparation that has not lasted.
  io::Task<Result<>> begin();
  // Whether artifacts may be added to this view.
  bool is_open(const std::string& id) const { return open_.contains(id); }
  // Does an artifact's `chown`. What a view will show gets its owner in show().
  io::Task<Result<>> give_to_task_user(TaskFile target);
  // Mounts the task's views, also those of an earlier preparation.
  io::Task<Result<>> show(std::stop_token stop);

 private:
  Result<kernel::Beneath> open_allocs() const;
  Result<> give(const TaskFile& target, const std::string& user) const;

  io::Loop& loop_;
  const TaskInput& input_;
  std::set<std::string> open_;
  std::vector<TaskFile> to_give_;
};

}  // namespace steppe::client
