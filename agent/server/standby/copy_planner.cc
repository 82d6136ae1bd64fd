#include "agent/server/standby/copy_planner.h"

#include <algorithm>
#include <set>

#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/server/standby/failover.h"
#include "agent/server/standby/refresh.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/sets/handover.h"
#include "agent/volumes/together_homes.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLookPeriod = 10s, kLeasedLookPeriod = 500ms;
constexpr Duration kFirstCopyDelay = 1min;  // also after a refresh that was interrupted
constexpr Duration kUrgentCopyDelay = 2s, kShutdownNoteLife = 5s;

// The restore of a backup reads the result of its failover from the row.
bool is_read_by_restore(const state::Snapshot& snapshot, const schema::Failover& failover) {
  return !tables::kBackupRepositoriesByFailover.list(snapshot, failover.id()).empty();
}

// Work on the copy gives way to a restore or a failover. If the set may overlap, it also ends when the home goes down:
// its call would hold up the failover until it timed out.
std::function<bool(const state::Snapshot&)> may_copy_on(const volumes::DataSet& set) {
  return [key = set.key(), before = set.state](const state::Snapshot& snapshot) {
    using enum volumes::DataState;
    const volumes::DataSet now = volumes::data_set(snapshot, key);
    return now.state == before || (now.state < kRestoring && (now.state != kAway || !now.policy.overlaps));
  };
}

// After a stop or a restore, only a newer copy allows an automatic failover. The node may be shut down next. A stopped
// job's copy also follows at once when another job or an import has written to its volumes.
std::optional<WallTime> outdated_at(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  const bool was_visited = std::ranges::any_of(
      set.homes, [&](const schema::Home& home) { return home.visited_at() > set.standby.copied_at(); });
  std::optional<WallTime> stopped_at =
      set.policy.lease || was_visited ? volumes::stopped_at(snapshot, set) : std::nullopt;
  if (stopped_at <= WallTime{set.standby.copied_at()}) stopped_at.reset();
  return std::max(stopped_at, volumes::restored_after_copy(set));
}

// A set that may overlap cannot leave its node without a copy. The images go with the copy once it has started at home.
bool needs_copy_urgently(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (!set.policy.overlaps || set.homes.front().copies(0).alloc_id().empty()) return false;

  const std::string& fault = set.standby.fault();
  const bool may_succeed = fault.empty() || fault == volumes::standby_fault::kNoNode ||
                           fault == volumes::standby_fault::kInterrupted ||
                           fault == volumes::standby_fault::kSourceUnfit;
  return may_succeed && set.standby.moment().left_out().empty() && !volumes::has_ready_copy(snapshot, set);
}

std::string key_of_alloc(const state::AllocView& alloc) {
  return volumes::key_of({alloc.ns(), alloc.job_id(), alloc.name()});
}

}  // namespace

CopyPlanner::CopyPlanner(VolumeContext& context) : context_(context), core_(context.core) {
  core_.data.add(*this, {tables::kHomes, tables::kStandbys});
}

void CopyPlanner::begin_term() {
  watches_.clear();
  last_project_.reset();
  term_began_ = core_.loop.now();
  term_index_ = core_.store.snapshot().index();
}

Result<> CopyPlanner::renew_lease(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                  const state::AllocView& alloc) {
  const auto watch = watches_.find(set.key());
  if (watch != watches_.end() && watch->second.begins_failover) return {Code::kDenied, "the instance is failing over"};

  STEPPE_TRY_VOID(check_lease(snapshot, set, alloc));
  const MonoTime now = core_.loop.now();
  renewals_[key_of_alloc(alloc)] = now;
  if (now < prune_renewals_at_) return {};

  std::erase_if(renewals_, [&](const auto& one) { return now - one.second > 2h; });
  prune_renewals_at_ = now + 1h;
  return {};
}

Result<> CopyPlanner::note_shutdown(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                    const state::AllocView& alloc) {
  if (set.state == volumes::DataState::kInstalling || scheduler::hands_over(snapshot, alloc)) return {};

  const auto watch = watches_.find(set.key());
  if (watch == watches_.end() || !scheduler::awaits_new_home(snapshot, alloc))
    return {Code::kDenied, "the allocation is no longer needed"};
  if (!volumes::can_hand_over(snapshot, set) && !set.standby.fault().empty())
    return {Code::kDenied, "it has no copy: " + set.standby.error()};

  watch->second.shuts_down_until = core_.loop.now() + kShutdownNoteLife;
  return {};
}

Duration CopyPlanner::since_renewal(const std::string& key) const {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::set keys{key};
  for (const state::AllocView& alloc : allocs_of(snapshot, volumes::data_set(snapshot, key)))
    keys.insert(key_of_alloc(alloc));

  MonoTime last = term_began_;
  for (const std::string& member : keys) {
    if (renewals_.contains(member)) last = std::max(last, renewals_.at(member));
  }
  return core_.loop.now() - last;
}

// ---- Operations ----

CopyPlanner::Done CopyPlanner::refresh(StandbyPlan plan, std::stop_token stop) {
  const StandbyLink link{context_, plan.request.instance(), Uuid::random(core_.rng).text(), std::move(stop)};
  const std::string key = volumes::instance_key(link.instance);
  Watch& watch = watches_.at(key);
  watch.has_tried_last_copy = is_leaving(core_.store.snapshot(), plan.set);

  const std::optional<WallTime> event = outdated_at(core_.store.snapshot(), plan.set);
  const endpoint::Outcome<> done = co_await refresh_standby(link, plan);

  const std::string fault = tables::kStandbys.find_or_new(core_.store.snapshot(), key).row.fault();
  watch.refreshed_at = core_.loop.now();
  watch.last_source = plan.set.node_id();
  watch.last_event = event;
  watch.retries_soon = fault == volumes::standby_fault::kInterrupted || fault == volumes::standby_fault::kNoNode;
  if (!done.ok())
    core_.log.debug("no standby copy was made", {{"instance", link.instance.name()}, {"error", done.error()}});
  co_return endpoint::Outcome<>();
}

CopyPlanner::Done CopyPlanner::refuse_requests(schema::InstanceName instance, std::string why, std::stop_token stop) {
  const StandbyLink link{context_, std::move(instance), "", std::move(stop)};
  co_return co_await link.change_row([&](schema::Standby& row) {
    row.set_served_requests(row.requests());
    row.set_fault(volumes::standby_fault::kSourceUnfit);
    row.set_error(why);
  });
}

CopyPlanner::Done CopyPlanner::remove(schema::InstanceName instance, std::stop_token stop) {
  const StandbyLink link{context_, std::move(instance), "", std::move(stop)};
  co_return co_await delete_standby(link);
}

CopyPlanner::Done CopyPlanner::begin_due_failover(std::string key, std::stop_token stop) {
  Watch& watch = watches_.at(key);
  const auto make = [&](const state::Snapshot& snapshot) -> endpoint::Outcome<DataDuty::Writes> {
    const volumes::DataSet set = volumes::data_set(snapshot, key);
    const auto failover = set.key() == key ? due_failover(snapshot, set) : std::nullopt;
    watch.begins_failover = failover.has_value();
    if (!failover) return DataDuty::Writes();
    return begin_failover(snapshot, set.instance, *failover, core_.rng, core_.loop.wall());
  };
  const endpoint::Outcome<> begun = co_await core_.data.begin(make, {.stop = std::move(stop)});
  watch.begins_failover = false;
  co_return begun;
}

void CopyPlanner::forget_former_home(const std::string& key) {
  Watch& watch = watches_.at(key);
  watch.refreshed_at.reset();
  watch.inherited = watch.has_tried_last_copy = false;
  watch.shuts_down_until = {};
}

CopyPlanner::Done CopyPlanner::fail_over(schema::Standby standby, std::stop_token stop) {
  const std::string key = volumes::instance_key(standby.instance());
  STEPPE_CO_TRY_VOID(co_await advance_failover(context_, std::move(standby), since_renewal(key), std::move(stop)));
  forget_former_home(key);
  co_return endpoint::Outcome<>();
}

CopyPlanner::Done CopyPlanner::go_back(schema::InstanceName instance, std::stop_token) {
  STEPPE_CO_TRY_VOID(co_await take_home_back(context_, instance));
  forget_former_home(volumes::instance_key(instance));
  co_return endpoint::Outcome<>();
}

// ---- Plans ----

// A new leader continues the wait of the last one, so that elections put off no refresh for long.
std::optional<MonoTime> CopyPlanner::refresh_due_at(const state::Snapshot& snapshot, const StandbyPlan& plan) {
  const schema::Standby& standby = plan.set.standby;
  const model::StandbyPolicy& policy = plan.set.policy;
  const MonoTime now = core_.loop.now();
  Watch& watch = watches_.at(plan.set.key());
  if (!watch.refreshed_at) {
    const Duration waited = time_without_copy(snapshot, plan, core_.loop.wall());
    watch.retries_soon = !standby.has_moment();
    watch.refreshed_at = standby.has_moment() || watch.inherited ? now + -waited : now;
  }

  // After `job home keep` or a move, the copy is of files that the instance no longer uses.
  const std::string source = plan.set.node_id();
  if (standby.has_moment() && standby.moment().node_id() != source && watch.last_source != source) return now;

  if (const auto event = outdated_at(snapshot, plan.set); event && event != watch.last_event) return now;
  if (standby.requests() > standby.served_requests()) return now;

  const bool has_grown =
      standby.fault().empty() && standby.moment().left_out().empty() && volumes::has_partial_copy(snapshot, plan.set);
  Duration wait =
      watch.retries_soon || has_grown ? std::min(policy.interval, kFirstCopyDelay) : volumes::copy_interval(plan.set);
  if (needs_copy_urgently(snapshot, plan.set)) wait = kUrgentCopyDelay;

  const MonoTime due = *watch.refreshed_at + wait;
  if (due <= now && !standby.has_moment() && volumes::is_starting_up(snapshot, plan.set)) return std::nullopt;
  return due;
}

bool CopyPlanner::is_leaving(const state::Snapshot& snapshot, const volumes::DataSet& set) const {
  return set.policy.overlaps &&
         (core_.loop.now() < watches_.at(set.key()).shuts_down_until || volumes::must_leave_home(snapshot, set));
}

// A node with a dead disk still renews its leases. It gets as long to recover, and then the failover ends its tasks.
std::optional<schema::Failover> CopyPlanner::due_failover(const state::Snapshot& snapshot,
                                                          const volumes::DataSet& set) {
  const MonoTime now = core_.loop.now();
  Watch& watch = watches_.at(set.key());
  if (!is_on_dead_disk(snapshot, set)) watch.disk_died_at.reset();
  else if (!watch.disk_died_at) watch.disk_died_at = now;

  if (std::optional<schema::Failover> failover = automatic_failover(snapshot, set, core_.loop.wall())) {
    const Duration lease = std::max(set.policy.lease.value_or(Duration()), open_leases(snapshot, set).longest);
    const Duration waited = watch.disk_died_at ? now - *watch.disk_died_at : since_renewal(set.key());
    if (waited >= lease_with_margin(lease)) return failover;
  }

  // An older copy will do if the last one has failed.
  if (!is_leaving(snapshot, set) || !set.allows(volumes::DataAction::kCopy)) watch.has_tried_last_copy = false;
  if (!watch.has_tried_last_copy || !relieved_allocs(snapshot, set).empty()) return std::nullopt;
  return planned_handover(snapshot, set);
}

std::optional<DataOperation> CopyPlanner::next_of_handover(const state::Snapshot& snapshot, const StandbyPlan& plan) {
  constexpr auto kKind = DataOperation::Kind::kHandOver;
  const volumes::DataSet& set = plan.set;
  if (due_failover(snapshot, set))
    return DataOperation{kKind, set.key(), std::bind_front(&CopyPlanner::begin_due_failover, this, set.key())};
  if (!set.policy.overlaps) return std::nullopt;

  if (!homes_taken_back(snapshot, set).empty())
    return DataOperation{kKind, set.key(), std::bind_front(&CopyPlanner::go_back, this, set.instance)};

  if (const std::vector<AllocId> relieved = relieved_allocs(snapshot, set); !relieved.empty()) {
    const auto relieve = [this, instance = set.instance, relieved](const std::stop_token&) {
      return stop_relieved(context_, instance, relieved);
    };
    return DataOperation{kKind, set.key(), relieve};
  }

  if (plan.need != StandbyPlan::Need::kRefresh || watches_.at(set.key()).has_tried_last_copy ||
      !is_leaving(snapshot, set))
    return std::nullopt;
  return DataOperation{kKind, set.key(), std::bind_front(&CopyPlanner::refresh, this, plan), may_copy_on(set)};
}

DataPlan CopyPlanner::plan_copy(const state::Snapshot& snapshot, const std::string& key, const StandbyPlan& plan) {
  using enum DataOperation::Kind;
  const volumes::DataSet& set = plan.set;
  if (plan.need == StandbyPlan::Need::kRefresh) {
    const std::optional<MonoTime> due = refresh_due_at(snapshot, plan);
    if (!due || *due > core_.loop.now()) return {.look_at = due};
    return {DataOperation{kCopy, key, std::bind_front(&CopyPlanner::refresh, this, plan), may_copy_on(set)}};
  }

  const std::optional<schema::Standby> row = tables::kStandbys.find(snapshot, key);
  if (!row) return {};

  const bool has_new_fault = !plan.unfit.empty() && row->error() != plan.unfit && set.state == set.home_state;
  if (row->requests() > row->served_requests() || has_new_fault) {
    const std::string why = plan.unfit.empty() ? "the instance is to have no copy" : plan.unfit;
    return {DataOperation{kNote, "", std::bind_front(&CopyPlanner::refuse_requests, this, row->instance(), why)}};
  }

  if (plan.need != StandbyPlan::Need::kDelete || is_read_by_restore(snapshot, row->failover())) return {};
  return {DataOperation{kDiscard, set.key(), std::bind_front(&CopyPlanner::remove, this, row->instance()),
                        may_copy_on(set)}};
}

StandbyPlan CopyPlanner::standby_plan_of(const state::Snapshot& snapshot, const std::string& key) {
  const std::optional<schema::Home> home = tables::kHomes.find(snapshot, key);
  const bool is_of_project = home && volumes::keeps_groups_together(snapshot, home->namespace_(), home->job_id()) &&
                             !volumes::data_at_stake(snapshot, *home).empty();
  if (!is_of_project) return plan_standby(snapshot, key);

  if (last_project_ && last_project_->index == snapshot.index() && last_project_->job_id == home->job_id()) {
    const volumes::DataSet& set = last_project_->plan.set;
    if (set.instance.namespace_() == home->namespace_() && set.key() != key) return last_project_->plan;
  }

  StandbyPlan plan = plan_standby(snapshot, key);
  if (plan.set.key() != key) last_project_ = {snapshot.index(), home->job_id(), plan};
  return plan;
}

DataPlan CopyPlanner::plan(const state::Snapshot& snapshot, const std::string& key) {
  const auto home = snapshot.item(tables::kHomes, key), row = snapshot.item(tables::kStandbys, key);
  if (!home && !row) {
    watches_.erase(key);
    return {};
  }
  const auto [watch, is_new] = watches_.try_emplace(key);
  if (is_new) watch->second.inherited = (home ? home : row)->create_index() <= term_index_;

  const StandbyPlan plan = standby_plan_of(snapshot, key);
  const schema::Standby standby = tables::kStandbys.find_or_new(snapshot, key).row;
  if (standby.failover().status() == volumes::kFailoverRunning) {
    return {DataOperation{DataOperation::Kind::kFailover, plan.set.key(),
                          std::bind_front(&CopyPlanner::fail_over, this, standby)}};
  }

  const bool is_automatic = plan.set.policy.is_automatic() && plan.set.key() == key;
  if (auto step = is_automatic ? next_of_handover(snapshot, plan) : std::nullopt) return {std::move(step)};

  DataPlan next = plan_copy(snapshot, key, plan);
  const MonoTime latest = core_.loop.now() + (is_automatic ? kLeasedLookPeriod : kLookPeriod);
  next.look_at = std::min(next.look_at.value_or(latest), latest);
  return next;
}

}  // namespace steppe::server
