#pragma once

#include <string>
#include <vector>

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::schema {
class Job;
}

namespace steppe::conditions {

// Finds the devices of a fleet that are left behind or run nothing, and the versions that are stopped or held up. Each
// kind is one condition for the job, however many devices it has. Returns whether the job is a fleet.
bool examine_devices(const state::Snapshot& snapshot, const state::JobView& job, const schema::Job& spec,
                     Findings& out);

// "pump-1, pump-2, pump-3 and 4 more".
std::string name_some(const std::vector<std::string>& names);

}  // namespace steppe::conditions
