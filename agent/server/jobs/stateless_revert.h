#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/state/snapshot.h"

// steppe_revert = "stateless": an older program may damage what a newer one has written, so a failed version is reverted
// only if no group that has changed since the stable version has data, depends on one with data, or is a
// migration. Pure.
namespace steppe::server {

// `versions` are newest first. `stateful` are the groups that have a home with data, or have completed.
bool is_revert_harmless(const std::vector<schema::Job>& versions, const std::set<std::string>& stateful);

// For the job's current version, which has failed.
bool reverts_by_itself(const state::Snapshot& snapshot, const std::string& space, const std::string& job_id);

}  // namespace steppe::server
