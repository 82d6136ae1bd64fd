#pragma once

#include "agent/monitoring/node_loss/effects.h"
#include "agent/os/rollout/rehearsal.h"
#include "agent/volumes/sets/data_set.h"

namespace steppe::node_loss {

// Schedules the node's services and batch jobs in a rehearsal in which the node is down, the highest priority first.
// Each of `sets` that waits is then tried on the node of its standby copy.
io::Task<Result<>> add_job_effects(const Death& death, rollout::Rehearsal& rehearsal,
                                   const std::vector<volumes::DataSet>& sets);

}  // namespace steppe::node_loss
