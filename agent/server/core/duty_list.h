#pragma once

#include <vector>

#include "agent/server/core/leader_duty.h"

namespace steppe::server {

struct Settings;

enum class Duty : uint8_t {
  kHeartbeats,
  kFailedEvals,
  kCanceledEvals,
  kBlockedEvals,
  kDeployments,
  kFleets,
  kDrains,
  kPeriodicJobs,
  kPurgedJobs,
  kGarbage,
  kSweeper,
  kRollingRestarts,
  kRebalance,

  kServers,
  kMembers,
  kAuthority,
  kSuspects,
  kQueuedMeta,
  kAclTokens,
  kAclReplication,
  kDenials,

  kServices,
  kDeadHosts,
  kSessions,
  kVariableLocks,
  kVolumes,
  kVolumeAdoption,
  kDrainMoves,
  kHomes,
  kData,
  kSnapshots,
  kBackups,
  kContent,

  kConditions,
  kStoredConditions,
  kIngress,
  kNotifications,
  kTaskFailures,
  kSubmitters,

  kRollout,
  kRolloutLeftovers,
  kChannel,
  kProfiles,
  kCatchUp,
};

// Returns all duties of a leader, in the order above.
std::vector<LeaderDuty> duty_list(const Settings& settings);

}  // namespace steppe::server
