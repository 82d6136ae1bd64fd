#pragma once

#include "agent/model/validate.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// With the cluster's setting task-schedules, checks the job's `schedule` blocks and makes their groups keep hours.
// Without it, warns that they are ignored. Any thread.
void admit_schedules(const state::Snapshot& snapshot, schema::Job& job, model::Verdict& verdict);

}  // namespace steppe::server
