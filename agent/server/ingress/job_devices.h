#pragma once

#include <vector>

#include "agent/ingress/device_routes.h"
#include "agent/server/core/core.h"

namespace steppe::ingress {

// Returns the nodes that should run the job, also those that are offline: members first, then the oldest. Loop thread only.
std::vector<Device> devices_of_job(server::Core& core, const state::Snapshot& snapshot, bool ingress_relays,
                                   const AskingJob& job);

}  // namespace steppe::ingress
