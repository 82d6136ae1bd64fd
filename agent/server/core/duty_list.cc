#include "agent/server/core/duty_list.h"

#include "agent/model/agent_ports.h"
#include "agent/server/core/core.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using namespace watch;
using state::Snapshot;
using state::Table;

constexpr auto kLasting = LeaderDuty::Warns::kLasting;
constexpr io::Backoff::Steps kEachSecond{1s, 1s};

bool follows_a_restore(const state::Snapshot&, const state::Snapshot& after, const state::Change&) {
  return after.restored_index() != 0;
}

bool erases_row(const Snapshot&, const Snapshot&, const state::Change& change) {
  return change.kind == state::Change::Kind::kDelete;
}

bool changes_job_spec(const Snapshot& before, const Snapshot& after, const state::Change& change) {
  const state::JobName name = state::JobName::of_key(change.key);
  const auto was = before.job(name.space, name.id), now = after.job(name.space, name.id);
  return !was || !now || was->job_modify_index() != now->job_modify_index();
}

bool places_on_edge(const Snapshot&, const Snapshot& after, const state::Change& change) {
  const auto alloc = after.alloc(AllocId(change.id));
  if (!alloc || alloc->create_index() != alloc->modify_index()) return false;

  const state::JobType type = alloc->job().type();
  return (type == state::JobType::kService || type == state::JobType::kSystem) && state::is_on_edge(after, *alloc);
}

bool turns_node_to_edge(const Snapshot& before, const Snapshot& after, const state::Change& change) {
  const auto was = before.node(NodeId(change.id)), now = after.node(NodeId(change.id));
  return now && state::is_edge(*now) && !(was && state::is_edge(*was));
}

bool changes_agent_ports(const Snapshot& before, const Snapshot& after, const state::Change& change) {
  const auto ports_in = [&](const Snapshot& snapshot) {
    const auto node = snapshot.node(NodeId(change.id));
    return node ? state::node_attribute(*node, model::kAgentPortsAttribute) : std::string_view();
  };
  return ports_in(before) != ports_in(after);
}

bool is_set_of_node(const Snapshot&, const Snapshot&, const state::Change& change) {
  return change.key.contains(state::keyed_by::ServiceSet::kOfNode);
}

// Keys name what may turn a job into a fleet. Jobs and nodes matter only to the fleets that are known.
std::vector<TableWatch> watches_of_fleets() {
  return {
      keys_of(Table::kJobs).only_if(changes_job_spec),
      keys_of(tables::kJobReleases),
      keys_of(Table::kAllocs).only_if(places_on_edge).changes_only(),
      keys_of(Table::kNodes).only_if(turns_node_to_edge).changes_only(),

      jobs_of(tables::kServices).changes_only(),
      jobs_of(Table::kJobs).changes_only(),
      jobs_of(Table::kAllocs).changes_only(),
      jobs_of(Table::kDeployments).changes_only(),
      jobs_of(tables::kJobDevices),
      jobs_of(tables::kDeviceVersions),
      nodes_of(Table::kNodes).changes_only(),
      nodes_of(tables::kMachines).changes_only(),
  };
}

std::vector<TableWatch> watches_of_conditions() {
  std::vector<TableWatch> all{
      jobs_of(Table::kJobs),
      keys_of(Table::kJobs),
      nodes_of(Table::kNodes),
      nodes_of(tables::kAbsentNodes).changes_only(),
      nodes_of(tables::kMachines).changes_only(),
      nodes_of(tables::kMembers).changes_only(),
      keys_of(Table::kNodes).only_if(changes_agent_ports).changes_only(),
      keys_of(tables::kContentBlobs),
      keys_of(tables::kServices).changes_only(),
      keys_of(tables::kVariables).changes_only(),
  };

  const std::vector<TableName> of_jobs{Table::kAllocs,
                                       Table::kEvals,
                                       Table::kDeployments,
                                       tables::kServices,
                                       tables::kBackupRepositories,
                                       tables::kHomes,
                                       tables::kStandbys,
                                       tables::kJobDevices,
                                       tables::kJobReleases,
                                       tables::kJobRestarts,
                                       tables::kJobDenials,
                                       tables::kIngressRoutes};
  for (const TableName& table : of_jobs) all.push_back(jobs_of(table).changes_only());

  const std::vector<TableName> others{tables::kBackupSettings,  tables::kAclPolicies,    tables::kJobGrants,
                                      tables::kIntentions,      tables::kContentTags,    tables::kCertificateExpiries,
                                      tables::kCatalogSettings, tables::kMachines,       tables::kRollouts,
                                      tables::kImages,          tables::kRolloutSettings};
  for (const TableName& table : others) all.push_back(keys_of(table).changes_only());
  return all;
}

// The duty lists the jobs itself, and only in a cluster that has an ingress.
std::vector<TableWatch> sources_of_routes() {
  return {
      jobs_of(Table::kJobs).changes_only(),      jobs_of(Table::kAllocs).changes_only(),
      jobs_of(tables::kServices).changes_only(), jobs_of(tables::kWithdrawnServices).changes_only(),
      nodes_of(Table::kNodes).changes_only(),    nodes_of(tables::kServices).only_if(is_set_of_node).changes_only(),
  };
}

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
       .watches = watches_of_fleets(),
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
      {.id = Duty::kSweeper,
       .name = "sweeper",
       .failure = "rows that have ended are not erased yet",
       .watches = {jobs_of(Table::kJobs).only_if(erases_row).changes_only()},
       .gather = 20ms},
      {.id = Duty::kRollingRestarts, .name = "rolling-restarts", .watches = {keys_of(tables::kJobRestarts)}},
      {.id = Duty::kRebalance,
       .name = "rebalance",
       .failure = "a step of the rebalance is tried again",
       .warns = kLasting,
       .watches = {keys_of(tables::kRebalance)},
       .rest = 100ms},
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
      {.id = Duty::kQueuedMeta,
       .name = "queued-meta",
       .watches = {nodes_of(tables::kQueuedMeta), nodes_of(Table::kNodes).changes_only()}},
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
// A pass looks at each session's clock, so a busy cluster must not cause one for each entry.
      {.id = Duty::kSessions,
       .name = "sessions",
       .failure = "sessions or lock delays are not ended yet",
       .warns = kLasting,
       .watches = {keys_of(tables::kSessions), keys_of(tables::kLockDelays), nodes_of(Table::kNodes).changes_only(),
                   nodes_of(tables::kServices).changes_only()},
       .follows = {nodes_of(Table::kAllocs).changes_only(), nodes_of(tables::kWithdrawnServices).changes_only()},
       .rest = 100ms,
       .retry = {100ms, 1s}},
      {.id = Duty::kVariableLocks,
       .name = "variable-locks",
       .failure = "an expired lock is not released yet",
       .retry = kEachSecond},
      {.id = Duty::kVolumes,
       .name = "volumes",
       .failure = "the states and claims of volumes are not stored yet",
       .follows = {keys_of(tables::kCsiVolumes)},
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
       .failure = "homes do not follow their nodes and jobs yet",
       .watches = {nodes_of(Table::kNodes).only_if(erases_row).changes_only(), jobs_of(Table::kJobs).changes_only(),
                   jobs_of(tables::kHomes)},
       .delay = 1s,
       .gather = 1s},
      {.id = Duty::kData,
       .name = "data",
       .watches = {keys_of(tables::kHomes), keys_of(tables::kStandbys), keys_of(tables::kHomeSettings).changes_only(),
                   keys_of(tables::kVolumeMoves), keys_of(tables::kBackupRepositories),
                   keys_of(Table::kNodes).only_if(follows_a_restore)},
       .rest = 10ms},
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
       .watches = {keys_of(tables::kBackupSettings), keys_of(tables::kBackupWriter),
                   jobs_of(tables::kBackupRepositories)},
       .follows = {jobs_of(tables::kHomes).changes_only(), jobs_of(tables::kStandbys).changes_only(),
                   jobs_of(Table::kJobs).changes_only(), jobs_of(Table::kAllocs).changes_only(),
                   nodes_of(Table::kNodes).changes_only()},
       .period = 5s,
       .retry = kEachSecond},
      {.id = Duty::kContent,
       .name = "content",
       .failure = "content is not collected yet",
       .watches = {keys_of(tables::kContentSettings), keys_of(tables::kContentCollection), keys_of(tables::kServers)},
       .delay = 2s,
       .period = 1min,
       .gather = 250ms},
  };
}

std::vector<LeaderDuty> monitoring_duties() {
  return {
      {.id = Duty::kConditions,
       .name = "conditions",
       .warns = kLasting,
       .watches = watches_of_conditions(),
       .period = 1s,
       .gather = 250ms},
      {.id = Duty::kStoredConditions,
       .name = "stored-conditions",
       .failure = "conditions were not stored",
       .warns = kLasting,
       .retry = {1s, 1min}},
      {.id = Duty::kIngress,
       .name = "ingress",
       .failure = "the ingress's routes are not stored yet",
       .warns = kLasting,
       .follows = sources_of_routes(),
       .period = 500ms,
       .retry = {500ms, 5s}},
      {.id = Duty::kNotifications, .name = "notifications"},
      {.id = Duty::kTaskFailures, .name = "task-failures", .delay = 1h, .period = 1h, .gather = 1s},
      {.id = Duty::kSubmitters,
       .name = "submitters",
       .failure = "the submitters of jobs are not stored yet",
       .warns = kLasting,
       .gather = 250ms},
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
      {.id = Duty::kChannel, .name = "channel", .watches = {keys_of(tables::kChannel)}, .period = 20s},
      {.id = Duty::kProfiles,
       .name = "profiles",
       .failure = "a step towards the profiles is tried again",
       .delay = 2s,
       .period = 2s,
       .retry = {2s, 30s}},
      {.id = Duty::kCatchUp,
       .name = "catch-up",
       .failure = "machines that are behind do not catch up yet",
       .warns = kLasting,
       .delay = 15s,
       .period = 15s},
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
