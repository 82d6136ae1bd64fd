#include "agent/server/core/duty_list.h"

#include "agent/server/core/core.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

constexpr auto kLasting = LeaderDuty::Warns::kLasting;
constexpr io::Backoff::Steps kEachSecond{1s, 1s};

std::vector<LeaderDuty> scheduling_duties(const Settings& settings) {
  return {
      {.id = Duty::kHeartbeats, .name = "heartbeats"},
      {.id = Duty::kFailedEvals,
       .name = "failed-evaluations",
       .failure = "a failed evaluation stays open",
       .retry = kEachSecond},
      {.id = Duty::kCanceledEvals,
       .name = "canceled-evaluations",
       .failure = "superseded evaluations stay open",
       .delay = 5s,
       .period = 5s,
       .retry = {5s, 5s}},
      {.id = Duty::kBlockedEvals, .name = "blocked-evaluations", .period = 1min},
      {.id = Duty::kDeployments, .name = "deployments", .gather = 250ms},
      {.id = Duty::kFleets,
       .name = "fleets",
       .failure = "the verdicts of devices are not stored yet",
       .period = 10min,
       .gather = 250ms,
       .retry = kEachSecond},
      {.id = Duty::kDrains, .name = "drains", .failure = "drain step failed, tried again", .retry = kEachSecond},
// The wall clock may jump.
      {.id = Duty::kPeriodicJobs, .name = "periodic-jobs", .period = 1min},
      {.id = Duty::kPurgedJobs,
       .name = "purged-jobs",
       .failure = "the allocations of purged jobs are not removed yet",
       .gather = 1s},
      {.id = Duty::kGarbage,
       .name = "garbage",
       .failure = "garbage collection failed",
       .delay = settings.gc.interval,
       .period = settings.gc.interval,
       .retry = {1min, 5min}},
      {.id = Duty::kSweeper, .name = "sweeper", .failure = "rows that have ended are not erased yet", .gather = 20ms},
      {.id = Duty::kRollingRestarts, .name = "rolling-restarts", .watches = {tables::kJobRestarts}},
  };
}

std::vector<LeaderDuty> member_duties() {
  return {
      {.id = Duty::kServers,
       .name = "servers",
       .failure = "the list of servers is not saved yet",
       .period = 500ms,
       .retry = {500ms, 500ms}},
      {.id = Duty::kMembers,
       .name = "members",
       .failure = "the members were not swept",
       .warns = kLasting,
       .period = 1min,
       .retry = kEachSecond},
      {.id = Duty::kAuthority,
       .name = "authority",
       .failure = "the authority is not stored",
       .warns = kLasting,
       .period = 2s,
       .retry = {200ms, 2s}},
      {.id = Duty::kSuspects, .name = "suspects", .delay = 250ms, .period = 250ms},
      {.id = Duty::kQueuedMeta, .name = "queued-meta", .watches = {tables::kQueuedMeta}},
      {.id = Duty::kAclTokens,
       .name = "acl-tokens",
       .failure = "expired tokens were not removed",
       .delay = 5min,
       .period = 5min},
      {.id = Duty::kAclReplication,
       .name = "acl-replication",
       .failure = "ACLs are not copied from the authoritative region; acl.replication_token must be a management "
                  "token of it",
       .period = 200ms,
       .retry = {2s, 2s}},
      {.id = Duty::kDenials, .name = "denials", .delay = 10min, .period = 10min},
  };
}

std::vector<LeaderDuty> data_duties() {
  return {
      {.id = Duty::kServices,
       .name = "services",
       .failure = "ended services are not erased yet",
       .gather = 50ms,
       .retry = kEachSecond},
      {.id = Duty::kDeadHosts,
       .name = "dead-hosts",
       .failure = "withdrawn services were not stored",
       .warns = kLasting,
       .delay = 250ms,
       .period = 250ms,
       .retry = {250ms, 250ms}},
// A pass looks at all sessions, so a busy cluster must not cause one for each entry.
      {.id = Duty::kSessions,
       .name = "sessions",
       .failure = "sessions or lock delays are not ended yet",
       .warns = kLasting,
       .watches = {tables::kSessions, tables::kLockDelays},
       .rest = 100ms,
       .retry = {100ms, 1s}},
      {.id = Duty::kVariableLocks,
       .name = "variable-locks",
       .failure = "an expired lock is not released yet",
       .retry = kEachSecond},
      {.id = Duty::kVolumes,
       .name = "volumes",
       .failure = "the states and claims of volumes are not stored yet",
       .rest = 20ms,
       .retry = kEachSecond},
      {.id = Duty::kVolumeAdoption,
       .name = "volume-adoption",
       .failure = "a node's volumes are not adopted yet",
       .warns = kLasting,
       .retry = {2s, 2s}},
      {.id = Duty::kDrainMoves,
       .name = "drain-moves",
       .failure = "a drain that moves data cannot go on yet",
       .gather = 500ms,
       .retry = {500ms, 500ms}},
      {.id = Duty::kHomes,
       .name = "homes",
       .failure = "the copies of removed nodes are not forgotten yet",
       .delay = 1s,
       .gather = 1s},
      {.id = Duty::kStandby,
       .name = "standby",
       .watches = {tables::kHomes, tables::kStandbys, tables::kHomeSettings},
       .rest = 50ms},
  };
}

std::vector<LeaderDuty> storage_duties() {
  return {
      {.id = Duty::kSnapshots,
       .name = "snapshots",
       .failure = "a scheduled snapshot failed",
       .delay = 5s,
       .period = 5s,
       .retry = {1min, 1min}},
      {.id = Duty::kBackups,
       .name = "backups",
       .failure = "the list of backups is not saved yet",
       .watches = {tables::kBackupSettings, tables::kBackupWriter, tables::kBackupRepositories},
       .period = 5s,
       .retry = kEachSecond},
      {.id = Duty::kContent,
       .name = "content",
       .failure = "content is not collected yet",
       .watches = {tables::kContentSettings, tables::kContentCollection, tables::kServers},
       .delay = 2s,
       .period = 1min,
       .gather = 250ms},
  };
}

std::vector<LeaderDuty> monitoring_duties() {
  return {
      {.id = Duty::kConditions, .name = "conditions", .period = 1s, .gather = 250ms},
      {.id = Duty::kStoredConditions,
       .name = "stored-conditions",
       .failure = "conditions were not stored",
       .warns = kLasting,
       .retry = {1s, 1min}},
      {.id = Duty::kIngress,
       .name = "ingress",
       .failure = "the ingress's routes are not stored yet",
       .warns = kLasting,
       .period = 500ms,
       .retry = {500ms, 5s}},
      {.id = Duty::kNotifications, .name = "notifications"},
      {.id = Duty::kTaskFailures, .name = "task-failures", .delay = 1h, .period = 1h, .gather = 1s},
  };
}

std::vector<LeaderDuty> machine_duties() {
  return {
      {.id = Duty::kRollout,
       .name = "rollout",
       .failure = "a rollout's step is tried again",
       .period = 5s,
       .retry = {500ms, 500ms}},
      {.id = Duty::kRolloutLeftovers, .name = "rollout-leftovers", .delay = 1min, .period = 1min},
// Windows open and machines join without a write of the channel.
      {.id = Duty::kChannel, .name = "channel", .watches = {tables::kChannel}, .period = 20s},
      {.id = Duty::kProfiles,
       .name = "profiles",
       .failure = "a step towards the profiles is tried again",
       .delay = 2s,
       .period = 2s,
       .retry = {2s, 30s}},
  };
}

}  // namespace

std::vector<LeaderDuty> duty_list(const Settings& settings) {
  std::vector<LeaderDuty> all;
  for (const auto& group : {scheduling_duties(settings), member_duties(), data_duties(), storage_duties(),
                            monitoring_duties(), machine_duties()})
    all.insert(all.end(), group.begin(), group.end());
  return all;
}

}  // namespace steppe::server
