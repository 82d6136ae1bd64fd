#pragma once

#include "agent/server/migrations/migrations.h"

// Release 0.3.0 had cluster settings that are now always on. An owner's "off" moves to what it concerned. The settings'
// rows stay, for a cluster that goes back to that release.
namespace steppe::server::migrations {

// Marks each service and system job beside its versions, so the choice outlasts a new version from an unchanged file.
Writes carry_project_verdicts(const state::Snapshot& snapshot);

// Sets `rebalance = false` in the channel, the profiles and the rollouts that do not choose for themselves.
Writes carry_rollout_rebalance(const state::Snapshot& snapshot);

}  // namespace steppe::server::migrations
