#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// Examines the volumes of one name that no service writes to. The subject's id is their model::volume_owner(). The
// conditions are shown with the jobs that use them.
Findings examine_volume(const state::Snapshot& snapshot, const Subject& subject, WallTime now);

}  // namespace steppe::conditions
