#pragma once

#include <optional>

#include "agent/monitoring/conditions/advice.h"
#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// Advises the failover and the restore for which the instance has a copy and a backup, the newer first.
// Absent if it has neither.
std::optional<Advice> how_to_recover(const state::Snapshot& snapshot, const schema::Home& home);

}  // namespace steppe::conditions
