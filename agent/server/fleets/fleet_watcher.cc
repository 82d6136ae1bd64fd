#include "agent/server/fleets/fleet_watcher.h"

#include <algorithm>
#include <ranges>

#include "agent/fleets/deployment_end.h"
#include "agent/fleets/judgement.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/jobs/deployment_watcher.h"
#include "agent/server/jobs/stateless_revert.h"
#include "agent/server/services/alloc_health.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using state::Snapshot;

constexpr int kMostFleetWrites = 100;  // in one entry
constexpr Duration kShortestRetryWait = std::chrono::seconds(1);
constexpr Duration kLongestRetryWait = std::chrono::minutes(10);  // The wall clock may jump.

bool may_be_fleet(state::JobType type) { return type == state::JobType::kSystem || type == state::JobType::kService; }

uint64_t digest_of_verdicts(const fleets::Fleet& fleet) {
  uint64_t digest = 0;
  for (const auto& [node, allocs] : fleet.allocs()) {
    for (const state::AllocView& alloc : allocs) {
      if (!alloc.terminal() && alloc.healthy()) digest = digest * 31 + 2 * alloc.create_index() + alloc.job().version();
    }
  }
  return digest;
}

void erase_rows(const Snapshot& snapshot, std::string_view table, const std::string& prefix, ItemBatch& batch,
                const std::function<bool(std::string_view rest)>& is_needed) {
  state::each_item_below(snapshot, table, prefix, [&](const state::ItemView& item) {
    if (!is_needed(item.id().substr(prefix.size()))) batch.erase(table, item.id());
    return batch.size() < kMostFleetWrites;
  });
}

// A job may be large, so each version has an entry of its own.
void keep_versions(const Snapshot& snapshot, const schema::Job& job, const fleets::Fleet& fleet,
                   const std::set<uint64_t>& needed, ItemBatch& batch) {
  for (const uint64_t number : needed) {
    const std::string key = fleets::version_key(job.namespace_(), job.id(), number);
    const schema::Job* version = fleet.version(number);
    if (version == nullptr || tables::kDeviceVersions.row_index(snapshot, key) > job.create_index()) continue;
    batch.put(tables::kDeviceVersions, key, *version);
    return;
  }

  erase_rows(snapshot, tables::kDeviceVersions, fleets::job_prefix(job.namespace_(), job.id()), batch,
             [&](std::string_view number) { return needed.contains(parse_uint(number).value_or(UINT64_MAX)); });
}

void update_stops(const Snapshot& snapshot, const schema::Job& job, const fleets::Fleet& fleet,
                  const fleets::Judgement& judgement, ItemBatch& batch) {
  schema::JobReleases releases = fleet.releases();
  auto& stopped = *releases.mutable_stopped();
  const auto is_forgotten = [&](const schema::StoppedVersion& one) {
    return !snapshot.job_version(job.namespace_(), job.id(), one.version()) &&
           !judgement.needed_versions.contains(one.version());
  };
  stopped.erase(std::remove_if(stopped.begin(), stopped.end(), is_forgotten), stopped.end());
  if (judgement.newly_stopped.empty() && stopped.size() == fleet.releases().stopped_size()) return;

  for (schema::StoppedVersion one : judgement.newly_stopped) {
    if (one.version() == job.version() && reverts_by_itself(snapshot, job.namespace_(), job.id())) one.set_revert(true);
    stopped.Add(std::move(one));
  }

  const std::string key = state::job_key(job.namespace_(), job.id());
  batch.put(tables::kJobReleases, key, releases).if_index(tables::kJobReleases.row_index(snapshot, key));
}

// Returns the next writes that the judgement needs.
ItemBatch writes_for(const Snapshot& snapshot, const schema::Job& job, const fleets::Fleet& fleet,
                     const fleets::Judgement& judgement) {
  ItemBatch batch;
  keep_versions(snapshot, job, fleet, judgement.needed_versions, batch);
  if (!batch.empty()) return batch;

  for (const auto& [node, record] : judgement.changed_records) {
    if (batch.size() == kMostFleetWrites) break;
    const std::string key = fleets::device_key(job.namespace_(), job.id(), node);
    batch.put(tables::kJobDevices, key, record).if_index(tables::kJobDevices.row_index(snapshot, key));
  }
  if (!batch.empty()) return batch;

  update_stops(snapshot, job, fleet, judgement, batch);
  erase_rows(snapshot, tables::kJobDevices, fleets::job_prefix(job.namespace_(), job.id()), batch,
             [&](std::string_view id) {
               const Result<NodeId> node = NodeId::parse(id);
               return node.ok() && snapshot.node(*node) && fleet.records().contains(*node);
             });
  return batch;
}

std::optional<state::DeploymentView> open_deployment(const Snapshot& snapshot, const schema::Job& job) {
  const auto found = snapshot.latest_deployment(job.namespace_(), job.id());
  const bool is_open = found && found->active() && found->job_version() == job.version() &&
                       found->job_create_index() == job.create_index();
  return is_open ? found : std::nullopt;
}

std::optional<schema::LogDeploymentStatus> end_of_deployment(const Snapshot& snapshot, const schema::Job& job,
                                                             const fleets::Fleet& fleet, WallTime now) {
  const auto deployment = open_deployment(snapshot, job);
  if (!deployment) return std::nullopt;
  const auto end = fleets::judge_deployment_end(snapshot, fleet, job, *deployment);
  if (!end) return std::nullopt;

  schema::LogDeploymentStatus command;
  command.set_unix_ns(now.unix_ns);
  command.mutable_update()->set_deployment_id(deployment->id().text());
  command.mutable_update()->set_status(std::string(state::text(end->status)));
  command.mutable_update()->set_status_description(end->description);
  return command;
}

}  // namespace

void FleetWatcher::lead() { core_.duties.start(Duty::kFleets, std::bind_front(&FleetWatcher::pass, this)); }

void FleetWatcher::set_devices(const std::string& key, std::vector<NodeId> devices) {
  std::vector<NodeId>& known = fleets_[key].devices;
  if (known == devices) return;

  for (const NodeId& node : known) fleets_by_device_.erase({node, key});
  known = std::move(devices);
  for (const NodeId& node : known) fleets_by_device_.emplace(node, key);
}

void FleetWatcher::note_changes(DutyPass& pass) {
  const Changes changes = std::exchange(pass.changes, {});
  if (changes.is_full) {
    fleets_.clear();
    fleets_by_device_.clear();
  }

  // These may have become fleets.
  const Snapshot snapshot = core_.store.snapshot();
  const auto note_job_of = [&](const state::AllocView& alloc) {
    noted_.insert(state::job_key(alloc.ns(), alloc.job_id()));
  };
  for (const std::string& key : changes.keys(state::Table::kJobs)) noted_.insert(key);
  for (const std::string& key : changes.keys(tables::kJobReleases)) noted_.insert(key);
  for (const std::string& id : changes.keys(state::Table::kAllocs)) {
    if (const auto alloc = snapshot.alloc(*AllocId::parse(id))) note_job_of(*alloc);
  }
  for (const std::string& id : changes.keys(state::Table::kNodes))
    std::ranges::for_each(snapshot.allocs_by_node(*NodeId::parse(id)), note_job_of);

  // A job that has gone may have left rows.
  for (const state::JobName& job : changes.jobs) {
    if (fleets_.contains(job.key()) || !snapshot.job(job.space, job.id)) noted_.insert(job.key());
  }
  for (const NodeId& node : changes.nodes) {
    auto at = fleets_by_device_.lower_bound({node, ""});
    for (; at != fleets_by_device_.end() && at->first == node; ++at) noted_.insert(at->second);
  }
}

FleetWatcher::Done FleetWatcher::pass(DutyPass& pass) {
  note_changes(pass);
  noted_.merge(retries_.take_due(core_.loop.now()));

  Outcome<> result;
  for (const std::string& key : std::exchange(noted_, {})) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    Outcome<> done = co_await look_at(key);
    if (done.ok()) continue;
    noted_.insert(key);
    result = std::move(done);
  }

  pass.again_at(retries_.next());
  co_return result;
}

void FleetWatcher::look_again(const std::string& key, Duration wait) {
  retries_.set(key, core_.loop.now() + std::clamp(wait, kShortestRetryWait, kLongestRetryWait));
}

FleetWatcher::Done FleetWatcher::look_at(std::string key) {
  const std::string space = key.substr(0, key.find('\0')), id = key.substr(key.find('\0') + 1);
  ItemBatch batch;
  std::optional<schema::Evaluation> eval;
  std::optional<schema::LogDeploymentStatus> end;
  uint64_t verdicts = 0;
  {
    const Snapshot snapshot = core_.store.snapshot();
    const auto view = snapshot.job(space, id);
    const schema::Job job = view && may_be_fleet(view->type()) ? view->decode() : schema::Job();
    if (const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot, job)) {
      const WallTime now = core_.loop.wall();
      const auto failing_check = [&](const state::AllocView& alloc) {
        return health_obstacle(snapshot, alloc, Disruption::kRestart);
      };
      const fleets::Judgement judgement = fleets::judge_fleet(snapshot, *fleet, {now, failing_check});
      batch = writes_for(snapshot, job, *fleet, judgement);
      verdicts = digest_of_verdicts(*fleet);
      const auto devices = fleet->allocs() | std::views::keys;
      set_devices(key, {devices.begin(), devices.end()});
      if (batch.empty()) end = end_of_deployment(snapshot, job, *fleet, now);

      // The end of an evaluation does not wake this duty.
      const bool is_open = !end && open_deployment(snapshot, job);
      if (is_open && (fleets_[key].verdicts != verdicts || fleets::awaits_scheduler(snapshot, space, id)))
        look_again(key, {});
      else if (judgement.next_look) look_again(key, *judgement.next_look - now);
      eval = new_eval(core_, space, id, job.type(), job.priority(), "rolling-update");
    } else {
      set_devices(key, {});
      fleets_.erase(key);
      // A stopped job may be started again with its holds.
      for (const std::string_view table : {tables::kJobDevices.name(), tables::kDeviceVersions.name()})
        erase_rows(snapshot, table, fleets::job_prefix(space, id), batch, [&](std::string_view) { return job.stop(); });
    }
  }

  if (!batch.empty()) {
    if (eval) fleets_[key].verdicts.reset();
    STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    noted_.insert(std::move(key));
    core_.duties.wake(Duty::kFleets);
    core_.duties.hurry(Duty::kFleets);
    co_return Outcome<>();
  }
  if (!eval) co_return Outcome<>();

  if (end) STEPPE_CO_TRY_VOID(co_await core_.commands.propose(schema::LOG_DEPLOYMENT_STATUS, *end));
  STEPPE_CO_TRY_VOID(co_await carry_out_stops(space, id));
  if (fleets_[key].verdicts == verdicts) co_return Outcome<>();

  std::vector<schema::Evaluation> evals{*std::move(eval)};
  STEPPE_CO_TRY_VOID(co_await store_evals(core_, std::move(evals)));
  fleets_[key].verdicts = verdicts;
  co_return Outcome<>();
}

FleetWatcher::Done FleetWatcher::carry_out_stops(std::string space, std::string id) {
  const Snapshot snapshot = core_.store.snapshot();
  const auto job = snapshot.job(space, id);
  const schema::JobReleases releases = job ? fleets::stored_releases(snapshot, *job) : schema::JobReleases();

  for (const schema::StoppedVersion& stopped : releases.stopped()) {
    const auto version = snapshot.job_version(space, id, stopped.version());
    if (version && version->stable())
      STEPPE_CO_TRY_VOID(co_await revoke_stability(core_, space, id, stopped.version()));
    if (stopped.version() != job->version()) continue;

    const auto deployment = snapshot.latest_deployment(space, id);
    if (deployment && deployment->active() && deployment->job_version() == stopped.version()) {
      core_.log.info("deployment failed", {{"deployment", deployment->id()}, {"job", id}, {"why", stopped.reason()}});
      STEPPE_CO_TRY_VOID(co_await fail_deployment(core_, deployment->id(), stopped.reason(), stopped.revert()));
    } else if (stopped.revert()) {
      STEPPE_CO_TRY_VOID(co_await revert_to_stable(core_, space, id, stopped.version()));
    }
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
