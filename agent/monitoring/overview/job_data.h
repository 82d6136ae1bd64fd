#pragma once

#include "agent/monitoring/overview/unheard.h"
#include "agent/schema/overview.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::overview {

// Says where the job's data is, what the death of its node would cost now, and how its backups are doing. Pure.
void describe_job_data(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job, WallTime now,
                       schema::JobOverviewReply& out);

}  // namespace steppe::overview
