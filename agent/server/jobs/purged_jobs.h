#pragma once

#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "agent/server/core/core.h"

namespace steppe::server {

// Removes the allocations and deployments of purged jobs. An allocation stays until its tasks have stopped, since it
// holds ports and memory until then. Leader only.
class PurgedJobs {
 public:
  explicit PurgedJobs(Core& core) : core_(core) {}

  // A row of this job has changed. Does nothing if the job exists.
  void note(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id);
  io::Task<endpoint::Outcome<>> remove_noted(DutyPass& pass);

 private:
  Core& core_;
  std::set<std::pair<std::string, std::string>> noted_;  // namespace and id
};

}  // namespace steppe::server
