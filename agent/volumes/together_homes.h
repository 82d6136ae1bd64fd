#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

// Groups that stay together have a home each, and those are moved, copied and failed over as one. Their one standby
// copy holds a single moment of all their volumes, in the row of one of the homes. Pure, and for any thread.
namespace steppe::volumes {

bool keeps_groups_together(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id);

// The job's homes that have volumes or host paths in use. Empty unless it keeps its groups together.
std::vector<schema::Home> homes_kept_together(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id);

// The key of the row with the standby copy of this instance, which need not have a home. It is `key` for other jobs.
// The home that has the copy keeps it when the job gains a group.
std::string standby_key(const state::Snapshot& snapshot, std::string_view key);

}  // namespace steppe::volumes
