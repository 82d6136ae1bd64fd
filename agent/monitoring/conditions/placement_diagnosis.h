#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::schema {
class AllocMetric;
class TaskGroup;
}  // namespace steppe::schema

namespace steppe::conditions {

// Turns the scheduler's counters into a cause, with the figures of a full node or the job that holds a port. `home`
// is set when the group may use only one node.
Diagnosis why_unplaced(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                       const schema::AllocMetric& metric, const std::optional<Diagnosis>& home);

}  // namespace steppe::conditions
