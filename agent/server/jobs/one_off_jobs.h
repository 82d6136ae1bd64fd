#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

// The servers' part in the jobs of `compose run` (agent/model/groups/one_off_job.h).
namespace steppe::server {

// Takes a submitted job for which model::is_one_off_job() holds, and binds it to its project's pool and node. Fails
// unless its parent is a Compose project. Any thread.
endpoint::Outcome<> adopt_one_off(const state::Snapshot& snapshot, schema::Job& job);

// Also those that are stopped.
std::vector<state::JobView> one_offs_of(const state::Snapshot& snapshot, std::string_view space,
                                        std::string_view project);

// Deletes a one-off container's variable and, if its job is stopped, the allocations that have ended by themselves.
// It does nothing for other jobs, and may be repeated.
io::Task<endpoint::Outcome<>> clear_one_off(Core& core, std::string space, std::string job_id);

}  // namespace steppe::server
