#pragma once

#include <vector>

#include "agent/monitoring/conditions/findings.h"
#include "agent/server/core/certificate_expiry.h"
#include "agent/server/membership/autopilot.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// A node, its disk and its devices. Any thread.
Findings examine_node(const state::Snapshot& snapshot, const Subject& subject, WallTime now);

// The servers, certificates, the open rollout and scheduled snapshots. It reads no row of a node or job.
Findings examine_cluster(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members,
                         const std::vector<server::ExpiringCertificate>& certificates, WallTime now);

}  // namespace steppe::conditions
