#pragma once

#include <set>
#include <string>

#include "agent/monitoring/conditions/findings.h"
#include "agent/server/rights/job_rights.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// What the last examination of a job leaves for the next one.
struct JobHistory {
  uint64_t index = 0;  // an allocation that was fine then, and has not changed since, is not decoded again
  std::set<AllocId> suspects;  // the others. The caller adds those whose services have changed.
  std::set<std::string> variables;  // the ids of those whose change can leave a task with an old value
  std::set<std::string> active;  // ids of the job's conditions; set by the caller
  rights::Acls acls = rights::Acls::kOff;  // is set by the caller too
};

// Reads the hot columns of the job's allocations, and decodes those that have changed or have a fault. Any thread.
Findings examine_job(const state::Snapshot& snapshot, const Subject& subject, WallTime now, JobHistory& history);

}  // namespace steppe::conditions
