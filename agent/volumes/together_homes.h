#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

// Groups that stay together have a home each, and those form one data set (sets/data_set.h). Pure, and for any thread.
namespace steppe::volumes {

bool keeps_groups_together(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id);

// The job's homes that have volumes or host paths in use. Empty unless it keeps its groups together.
std::vector<schema::Home> homes_kept_together(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id);

}  // namespace steppe::volumes
