#pragma once

#include <optional>
#include <vector>

#include "agent/cli/compose/deployed_project.h"

namespace steppe::cli {

// Tasks of one allocation, as it was before their restart.
struct DueRestart {
  schema::AllocListStub alloc;
  compose::Names tasks;
};

// Restarts tasks in their allocations, also those that have ended well, and waits until they have started. All restart
// together, except that a group's turn comes when those that it depends on have started again. What has not stopped
// after `timeout`, and at least a second, is killed.
io::Task<Result<>> restart_services(Context& context, const schema::Job& job, std::vector<DueRestart> due,
                                    std::optional<Duration> timeout);

}  // namespace steppe::cli
