#include "agent/server/fleets/fleet_watcher.h"

#include <algorithm>

#include "agent/fleets/judgement.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/jobs/deployment_watcher.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using state::Snapshot;

constexpr int kMostFleetWrites = 100;  // in one entry

bool may_be_fleet(state::JobType type) { return type == state::JobType::kSystem || type == state::JobType::kService; }

// Takes the id of a device's or a version's row.
std::string job_key_of_row(std::string_view id) { return std::string(id.substr(0, id.rfind('\0'))); }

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

  stopped.Add(judgement.newly_stopped.begin(), judgement.newly_stopped.end());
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

}  // namespace

void FleetWatcher::lead() { core_.duties.start(Duty::kFleets, std::bind_front(&FleetWatcher::pass, this)); }

void FleetWatcher::note(std::string key) {
  noted_.insert(std::move(key));
  core_.duties.wake(Duty::kFleets);
}

void FleetWatcher::note_all(const Snapshot& snapshot) {
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    if (may_be_fleet(job.type())) noted_.insert(state::job_key(job.ns(), job.id()));
    return true;
  });
  for (const std::string_view table : {tables::kJobDevices.name(), tables::kDeviceVersions.name()}) {
    state::each_item_below(snapshot, table, "", [&](const state::ItemView& item) {
      noted_.insert(job_key_of_row(item.id()));
      return true;
    });
  }
}

void FleetWatcher::applied(const Snapshot& before, const Snapshot& after, const state::Outcome& outcome) {
  if (!core_.leader) return;

  const std::string of_releases = state::item_key(tables::kJobReleases, "");
  for (const state::Change& change : outcome.changes) {
    if (change.table == state::Table::kJobs) {
      const size_t zero = change.key.find('\0');
      const std::string space = change.key.substr(0, zero), id = change.key.substr(zero + 1);
      const auto was = before.job(space, id), now = after.job(space, id);
      const bool is_new = !was || !now || was->job_modify_index() != now->job_modify_index();
      if (is_new && may_be_fleet(now ? now->type() : state::JobType::kService)) note(change.key);
    } else if (change.table == state::Table::kItems && change.key.starts_with(of_releases)) {
      if (change.key.size() > of_releases.size()) note(change.key.substr(of_releases.size()));
    } else if (change.table == state::Table::kNodes || change.table == state::Table::kDeployments) {
      for (const auto& [key, watched] : fleets_) note(key);
    } else if (const auto alloc =
                   change.table == state::Table::kAllocs ? after.alloc(AllocId(change.id)) : std::nullopt) {
      const bool is_new = alloc->create_index() == alloc->modify_index();
      const bool makes_fleet = is_new && may_be_fleet(alloc->job().type()) && state::is_on_edge(after, *alloc);
      if (fleets_.empty() && !makes_fleet) continue;

      std::string key = state::job_key(alloc->ns(), alloc->job_id());
      if (makes_fleet || fleets_.contains(key)) note(std::move(key));
    }
  }
}

FleetWatcher::Done FleetWatcher::pass(DutyPass& pass) {
  if (pass.is_first) {
    fleets_.clear();
    note_all(core_.store.snapshot());
  }
  for (const auto& [key, watched] : fleets_) {
    if (watched.next_retry && *watched.next_retry <= core_.loop.wall()) noted_.insert(key);
  }

  Outcome<> result;
  for (const std::string& key : std::exchange(noted_, {})) {
    Outcome<> done = pass.stop.stop_requested() ? Outcome<>() : co_await look_at(key);
    if (done.ok()) continue;
    noted_.insert(key);
    result = std::move(done);
  }

  for (const auto& [key, watched] : fleets_) {
    if (watched.next_retry)
      pass.again_in(std::max<Duration>(*watched.next_retry - core_.loop.wall(), std::chrono::seconds(1)));
  }
  co_return result;
}

FleetWatcher::Done FleetWatcher::look_at(std::string key) {
  const std::string space = key.substr(0, key.find('\0')), id = key.substr(key.find('\0') + 1);
  ItemBatch batch;
  std::optional<schema::Evaluation> eval;
  uint64_t verdicts = 0;
  {
    const Snapshot snapshot = core_.store.snapshot();
    const auto view = snapshot.job(space, id);
    const schema::Job job = view && may_be_fleet(view->type()) ? view->decode() : schema::Job();
    if (const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot, job)) {
      const fleets::Judgement judgement = fleets::judge_fleet(snapshot, *fleet, core_.loop.wall());
      batch = writes_for(snapshot, job, *fleet, judgement);
      verdicts = digest_of_verdicts(*fleet);
      fleets_[key].next_retry = judgement.next_retry;
      eval = new_eval(core_, space, id, job.type(), job.priority(), "rolling-update");
    } else {
      fleets_.erase(key);
      // A stopped job may be started again with its holds.
      for (const std::string_view table : {tables::kJobDevices.name(), tables::kDeviceVersions.name()})
        erase_rows(snapshot, table, fleets::job_prefix(space, id), batch, [&](std::string_view) { return job.stop(); });
    }
  }

  if (!batch.empty()) {
    if (eval) fleets_[key].verdicts.reset();
    STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    note(std::move(key));
    core_.duties.hurry(Duty::kFleets);
    co_return Outcome<>();
  }
  if (!eval) co_return Outcome<>();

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
