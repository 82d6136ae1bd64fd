#pragma once

#include <vector>

#include "agent/folders/job_standing.h"
#include "agent/monitoring/overview/unheard.h"
#include "agent/schema/conditions.pb.h"

// Says whether a folder's job has settled. Pure.
//
// A service must be deployed, run and pass its checks, and a batch job must complete. What may take hours is named and
// not awaited: a paused task, an update lock, a held or offline device, and a probation.
namespace steppe::folders {

// Sets the verdict's state to "settled", "waiting" or "failed", and the entry's outcome. `conditions` are the job's.
void judge_outcome(const state::Snapshot& snapshot, const overview::Unheard& unheard,
                   const std::vector<schema::Condition>& conditions, const schema::FolderObject& object,
                   schema::FolderEntry& entry, schema::FolderVerdict& verdict);

}  // namespace steppe::folders
