#pragma once

#include <string>

#include "agent/acl/denial_log.h"
#include "agent/schema/rights.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::rights {

inline constexpr Duration kDenialLife = std::chrono::hours(24);  // counts from the last time that it happened

schema::TaskDenial to_row(const acl::Denial& denial);
acl::Denial from_row(const schema::TaskDenial& row);

// Returns the job's stored denials that still count: the right is still missing, and the allocation runs or is of the
// job's present version.
schema::JobDenials open_denials(const state::Snapshot& snapshot, const std::string& space, const std::string& job_id,
                                WallTime now);
// Returns the same with `fresh` added, which are one or more of one job. A denial that repeats changes the result about once an hour.
schema::JobDenials with_denials(const state::Snapshot& snapshot, const std::vector<schema::TaskDenial>& fresh,
                                WallTime now);

}  // namespace steppe::rights
