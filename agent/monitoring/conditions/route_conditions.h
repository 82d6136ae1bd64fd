#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// Adds what is wrong with the names that the job of `out` asks the ingress for.
void examine_routes(const state::Snapshot& snapshot, Findings& out);

}  // namespace steppe::conditions
