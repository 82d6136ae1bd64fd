#pragma once

#include <vector>

#include "agent/monitoring/conditions/findings.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/server/core/certificate_expiry.h"
#include "agent/server/membership/autopilot.h"
#include "agent/server/membership/election_history.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// The member that a node belongs to. Only the loop's thread can look it up.
struct NodeMember {
  steps::Member member;
  std::string newer_node;  // the id under which its agent has registered since, if any
};

// A node, its disk and its devices. `owner` matters only for a node that is not ready. Any thread.
Findings examine_node(const state::Snapshot& snapshot, const Subject& subject, const std::optional<NodeMember>& owner,
                      WallTime now);

// The servers, certificates, the open rollout and scheduled snapshots. It reads no row of a node or job.
Findings examine_cluster(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members,
                         const std::vector<server::ExpiringCertificate>& certificates, WallTime now);

// The cluster's conditions about machines that have missed a rollout. It reads a row for each machine.
Findings examine_machines_behind(const state::Snapshot& snapshot);

void examine_elections(const server::ElectionHistory& elections, MonoTime now, Findings& out);

}  // namespace steppe::conditions
