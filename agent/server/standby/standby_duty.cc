#include "agent/server/standby/standby_duty.h"

#include <algorithm>
#include <set>

#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/duty_list.h"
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

constexpr size_t kMaxRefreshes = 4;  // at a time, since all bytes go through the leader
constexpr Duration kLookPeriod = 10s, kLeasedLookPeriod = 500ms;
constexpr Duration kFirstCopyDelay = 1min;  // also after a refresh that was interrupted
constexpr Duration kFailoverPoll = 200ms, kFailedWorkRetry = 30s;
constexpr Duration kAdoptionPeriod = 2s;
constexpr Duration kUrgentCopyDelay = 2s, kShutdownNoteLife = 5s;

// The restore of a backup reads the result of its failover from the row.
bool is_read_by_restore(const state::Snapshot& snapshot, const schema::Failover& failover) {
  return !tables::kBackupRepositoriesByFailover.list(snapshot, failover.id()).empty();
}

bool is_failing_over(const state::Snapshot& snapshot, std::string_view key) {
  return volumes::data_set(snapshot, key).state == volumes::DataState::kInstalling;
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

Result<> StandbyDuty::renew_lease(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                  const state::AllocView& alloc) {
  const auto watch = watches_.find(set.key());
  if (watch != watches_.end() && watch->second.work == Work::kBeginFailover)
    return {Code::kDenied, "the instance is failing over"};

  STEPPE_TRY_VOID(check_lease(snapshot, set, alloc));
  renewals_[key_of_alloc(alloc)] = core_.loop.now();
  return {};
}

Result<> StandbyDuty::note_shutdown(const state::Snapshot& snapshot, const volumes::DataSet& set,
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

Duration StandbyDuty::since_renewal(const std::string& key) const {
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

// ---- Work ----

StandbyLink::Done StandbyDuty::refresh(StandbyPlan plan, std::stop_token stop) {
  const StandbyLink link{context_, plan.request.instance(), Uuid::random(core_.rng).text(), std::move(stop)};
  const std::optional<WallTime> event = outdated_at(core_.store.snapshot(), plan.set);
  const endpoint::Outcome<> done = co_await refresh_standby(link, plan);

  const std::string key = volumes::instance_key(link.instance);
  const std::string fault = tables::kStandbys.find_or_new(core_.store.snapshot(), key).row.fault();
  Watch& watch = watches_.at(key);
  watch.refreshed_at = core_.loop.now();
  watch.last_source = plan.set.node_id();
  watch.last_event = event;
  watch.retries_soon = fault == volumes::standby_fault::kInterrupted || fault == volumes::standby_fault::kNoNode;
  if (!done.ok())
    core_.log.debug("no standby copy was made", {{"instance", link.instance.name()}, {"error", done.error()}});
  co_return endpoint::Outcome<>();
}

StandbyLink::Done StandbyDuty::refuse_requests(schema::InstanceName instance, std::string why, std::stop_token stop) {
  const StandbyLink link{context_, std::move(instance), "", std::move(stop)};
  co_return co_await link.change_row([&](schema::Standby& row) {
    row.set_served_requests(row.requests());
    row.set_fault(volumes::standby_fault::kSourceUnfit);
    row.set_error(why);
  });
}

StandbyLink::Done StandbyDuty::remove(schema::InstanceName instance, std::stop_token stop) {
  const StandbyLink link{context_, std::move(instance), "", std::move(stop)};
  co_return co_await delete_standby(link);
}

StandbyLink::Done StandbyDuty::commit(schema::ItemWrite write) {
  STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(write)));
  co_return endpoint::Outcome<>();
}

io::Task<void> StandbyDuty::run(std::string key, std::function<StandbyLink::Done(std::stop_token)> make_task,
                                std::stop_token term) {
  Watch& watch = watches_.at(key);
  const std::stop_callback with_term(term, [&watch] { watch.cancel.request_stop(); });
  const endpoint::Outcome<> done = co_await make_task(watch.cancel.get_token());

  const bool goes_on = is_failing_over(core_.store.snapshot(), key);
  if (!done.ok()) watch.retry_at = core_.loop.now() + (goes_on ? kFailoverPoll : kFailedWorkRetry);
  if (watch.work == Work::kFailover && done.ok()) {
    watch.refreshed_at.reset();
    watch.inherited = watch.has_tried_last_copy = false;
    watch.shuts_down_until = {};
  }
  if (watch.work == Work::kRefresh) --refreshes_;
  watch.work = Work::kNone;
  looks_.set(key, core_.loop.now());
  if (!term.stop_requested()) core_.duties.wake(Duty::kStandby);
}

void StandbyDuty::start(DutyPass& pass, const std::string& key, Work work,
                        std::function<StandbyLink::Done(std::stop_token)> make_task) {
  Watch& watch = watches_.at(key);
  STEPPE_ASSERT(watch.work == Work::kNone);
  watch.work = work;
  if (work == Work::kRefresh) ++refreshes_;
  watch.cancel = std::stop_source();
  pass.tasks.spawn(run(key, std::move(make_task), pass.stop));
}

// ---- Decisions ----

// A new leader continues the wait of the last one, so that elections put off no refresh for long.
bool StandbyDuty::refresh_is_due(const state::Snapshot& snapshot, const StandbyPlan& plan, Watch& watch) const {
  const schema::Standby& standby = plan.set.standby;
  const model::StandbyPolicy& policy = plan.set.policy;
  const MonoTime now = core_.loop.now();
  if (!watch.refreshed_at) {
    const Duration waited = time_without_copy(snapshot, plan, core_.loop.wall());
    watch.retries_soon = !standby.has_moment();
    watch.refreshed_at = standby.has_moment() || watch.inherited ? now + -waited : now;
  }

  // After `job home keep` or a move, the copy is of files that the instance no longer uses.
  const std::string source = plan.set.node_id();
  if (standby.has_moment() && standby.moment().node_id() != source && watch.last_source != source) return true;

  if (const auto event = outdated_at(snapshot, plan.set); event && event != watch.last_event) return true;
  if (standby.requests() > standby.served_requests()) return true;

  const bool has_grown =
      standby.fault().empty() && standby.moment().left_out().empty() && volumes::has_partial_copy(snapshot, plan.set);
  Duration wait =
      watch.retries_soon || has_grown ? std::min(policy.interval, kFirstCopyDelay) : volumes::copy_interval(plan.set);
  if (needs_copy_urgently(snapshot, plan.set)) wait = kUrgentCopyDelay;
  if (now >= *watch.refreshed_at + wait) return standby.has_moment() || !volumes::is_starting_up(snapshot, plan.set);

  watch.look_at = std::min(watch.look_at, *watch.refreshed_at + wait);
  return false;
}

// A node with a dead disk still renews its leases. It gets as long to recover, and then the failover ends its tasks.
bool StandbyDuty::begin_automatic_failover(DutyPass& pass, const state::Snapshot& snapshot, const volumes::DataSet& set,
                                           Watch& watch) {
  const MonoTime now = core_.loop.now();
  if (!is_on_dead_disk(snapshot, set)) watch.disk_died_at.reset();
  else if (!watch.disk_died_at) watch.disk_died_at = now;

  const std::optional<schema::Failover> failover = automatic_failover(snapshot, set, core_.loop.wall());
  if (!failover || now < watch.retry_at) return false;
  const Duration lease = std::max(set.policy.lease.value_or(Duration()), open_leases(snapshot, set).longest);
  const Duration waited = watch.disk_died_at ? now - *watch.disk_died_at : since_renewal(set.key());
  return waited >= lease_with_margin(lease) && begin(pass, snapshot, set, *failover);
}

// Returns whether it has started work. An older copy will do if the last one fails.
bool StandbyDuty::advance_handover(DutyPass& pass, const state::Snapshot& snapshot, const StandbyPlan& plan,
                                   Watch& watch) {
  const volumes::DataSet& set = plan.set;
  const MonoTime now = core_.loop.now();
  if (now < watch.retry_at) return false;

  if (!homes_taken_back(snapshot, set).empty()) {
    start(pass, set.key(), Work::kFailover,
          [this, anchor = set.anchor](const std::stop_token&) { return take_home_back(context_, anchor); });
    return true;
  }

  if (const std::vector<AllocId> relieved = relieved_allocs(snapshot, set); !relieved.empty()) {
    start(pass, set.key(), Work::kRelieve, [this, anchor = set.anchor, relieved](const std::stop_token&) {
      return stop_relieved(context_, anchor, relieved);
    });
    return true;
  }

  const bool leaves = now < watch.shuts_down_until || volumes::must_leave_home(snapshot, set);
  if (!leaves || plan.need != StandbyPlan::Need::kRefresh) {
    watch.has_tried_last_copy = false;
    return false;
  }

  if (!std::exchange(watch.has_tried_last_copy, true)) {
    start(pass, set.key(), Work::kRefresh, std::bind_front(&StandbyDuty::refresh, this, plan));
    return true;
  }
  const std::optional<schema::Failover> failover = planned_handover(snapshot, set);
  return failover && begin(pass, snapshot, set, *failover);
}

bool StandbyDuty::begin(DutyPass& pass, const state::Snapshot& snapshot, const volumes::DataSet& set,
                        const schema::Failover& failover) {
  const auto write = begin_failover(snapshot, set.anchor, failover, core_.rng);
  if (write.ok())
    start(pass, set.key(), Work::kBeginFailover,
          [this, begun = *write](const std::stop_token&) { return commit(begun); });
  return write.ok();
}

void StandbyDuty::look(DutyPass& pass, const state::Snapshot& snapshot, const std::string& key, Watch& watch) {
  const MonoTime now = core_.loop.now();
  const std::optional<schema::Standby> row = tables::kStandbys.find(snapshot, key);
  const schema::Standby standby = row.value_or(schema::Standby());
  if (standby.failover().status() == volumes::kFailoverRunning) {
    watch.retry_at = std::min(watch.retry_at, now + kFailoverPoll);
    watch.look_at = watch.retry_at;
    if (now < watch.retry_at) return;
    return start(pass, key, Work::kFailover, [this, standby, key](std::stop_token stop) {
      return advance_failover(context_, standby, since_renewal(key), std::move(stop));
    });
  }

  const StandbyPlan plan = plan_standby(snapshot, key);
  const bool is_automatic = plan.set.policy.is_automatic() && plan.set.key() == key;
  watch.yields_to_failover = plan.set.policy.overlaps && plan.need == StandbyPlan::Need::kRefresh;
  watch.look_at = now + (is_automatic ? kLeasedLookPeriod : kLookPeriod);
  if (is_automatic && begin_automatic_failover(pass, snapshot, plan.set, watch)) return;
  if (is_automatic && plan.set.policy.overlaps && advance_handover(pass, snapshot, plan, watch)) return;

  const bool has_new_fault =
      row && !plan.unfit.empty() && standby.error() != plan.unfit && plan.set.state == plan.set.home_state;
  if (plan.need == StandbyPlan::Need::kRefresh) {
    // A refresh that ends wakes the duty.
    if (!refresh_is_due(snapshot, plan, watch)) return;
    if (refreshes_ >= kMaxRefreshes) watch.look_at = now + 1s;
    else start(pass, key, Work::kRefresh, std::bind_front(&StandbyDuty::refresh, this, plan));
  } else if (standby.requests() > standby.served_requests() || has_new_fault) {
    const std::string why = plan.unfit.empty() ? "the instance is to have no copy" : plan.unfit;
    start(pass, key, Work::kRefresh, std::bind_front(&StandbyDuty::refuse_requests, this, standby.instance(), why));
  } else if (plan.need == StandbyPlan::Need::kDelete && row && now >= watch.retry_at &&
             !is_read_by_restore(snapshot, standby.failover())) {
    start(pass, key, Work::kDelete, std::bind_front(&StandbyDuty::remove, this, standby.instance()));
  }
}

io::Task<void> StandbyDuty::adopt(NodeId node, std::stop_token stop) {
  const endpoint::Outcome<> adopted = co_await adopt_standbys(context_, node.text(), std::move(stop));
  if (!adopted.ok()) to_adopt_.insert(adopted_.extract(node));
}

io::Task<Result<>> StandbyDuty::adopt_after_restore(DutyPass& pass) {
  to_adopt_.merge(pass.changes.nodes);
  const bool is_due = core_.loop.now() >= next_adoption_;
  if (is_due) next_adoption_ = core_.loop.now() + kAdoptionPeriod;
  pass.again_at(next_adoption_);
  if (!is_due) co_return Result<>();

  for (const NodeId& id : std::exchange(to_adopt_, {})) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(id);
    if (!node || node->status() != state::NodeStatus::kReady || adopted_.contains(id)) continue;
    if (!node->decode().attributes().contains(volumes::kHasStandbyAttribute)) continue;

    adopted_.insert(id);
    pass.tasks.spawn(adopt(id, pass.stop));
  }
  co_return Result<>();
}

void StandbyDuty::attend(DutyPass& pass, const std::string& key) {
  const state::Snapshot snapshot = core_.store.snapshot();
  Watch& watch = watches_[key];
  if (pass.is_first) watch.inherited = true;
  looks_.erase(key);

  if (watch.work == Work::kNone && !snapshot.item(tables::kHomes, key) && !snapshot.item(tables::kStandbys, key)) {
    watches_.erase(key);
    return;
  }
  if (watch.work == Work::kNone) look(pass, snapshot, key, watch);
  if (watch.work == Work::kNone) looks_.set(key, watch.look_at);

  // A refresh whose home has gone down would hold up the failover until its call times out.
  if (watch.work != Work::kRefresh && watch.work != Work::kDelete) return;
  const bool has_changed =
      pass.changes.keys(tables::kStandbys).contains(key) || pass.changes.keys(tables::kHomes).contains(key);
  if (has_changed && is_failing_over(snapshot, key)) watch.cancel.request_stop();
  if (!watch.yields_to_failover) return;

  looks_.set(key, core_.loop.now() + kLeasedLookPeriod);
  if (volumes::data_set(snapshot, key).state == volumes::DataState::kAway) watch.cancel.request_stop();
}

io::Task<endpoint::Outcome<>> StandbyDuty::pass(DutyPass& pass) {
  const MonoTime now = core_.loop.now();
  if (pass.is_first) {
    watches_.clear();
    adopted_.clear();
    term_began_ = now;
  }
  if (now >= prune_renewals_at_) {
    std::erase_if(renewals_, [&](const auto& one) { return now - one.second > 2h; });
    prune_renewals_at_ = now + 1h;
  }
  if (core_.store.snapshot().restored_index() != 0) STEPPE_CO_TRY_VOID(co_await adopt_after_restore(pass));

  std::set<std::string> keys = looks_.take_due(now);
  for (const TableName table : {TableName(tables::kHomes), TableName(tables::kStandbys)}) {
    if (pass.changes.has_keys(tables::kHomeSettings)) co_await pass.add_all(watch::keys_of(table));
    keys.insert(pass.changes.keys(table).begin(), pass.changes.keys(table).end());
  }

  for (const std::string& key : keys) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    attend(pass, key);
  }
  pass.again_at(looks_.next());
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
