#pragma once

#include "agent/schema/backups.pb.h"
#include "init/base/result.h"

namespace steppe::server {

// Fills in what the request leaves out: from `before`, which is empty without a schedule, or else with the default.
// A key is kept only for its endpoint. kInvalid names the setting that is wrong. Pure.
Result<schema::SnapshotSchedule> completed_schedule(const schema::SnapshotSchedule& before,
                                                    schema::SnapshotSchedule wanted);

}  // namespace steppe::server
