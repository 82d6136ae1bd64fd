#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "agent/schema/homes.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/state/snapshot.h"

// The rules of a project's data ask for its job once for each pair of its homes. Decoding it each time would stall a
// server for minutes, so they share one message.
namespace steppe::volumes {

// Returns the job as JobSpecView::decode() does, or an empty one if there is none. Never null. Each thread remembers the
// last job by its bytes, so the result depends on the snapshot alone.
std::shared_ptr<const schema::Job> shared_job(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id);

struct SharedGroup {
  std::shared_ptr<const schema::Job> job;
  int position = 0;

  const schema::TaskGroup& group() const { return job->task_groups(position); }
};

// The same groups as groups_using() of home_users.h.
std::vector<SharedGroup> shared_groups_using(const state::Snapshot& snapshot, const schema::Home& home);

}  // namespace steppe::volumes
