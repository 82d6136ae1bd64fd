#include "agent/scheduler/device_turns.h"

#include <algorithm>
#include <ranges>

#include "agent/fleets/turns.h"
#include "agent/model/alloc_status.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/eval_run.h"

namespace steppe::scheduler {
namespace {

// The locks of several groups may never be free together. After so many orders, each stop waits for its own.
constexpr uint64_t kMaxLockRounds = 4;

// Takes all groups if `names` is empty. Gives nothing if none limits it.
std::optional<int64_t> least_max_parallel(const schema::Job& job, const std::set<std::string>& names) {
  std::optional<int64_t> least;
  for (const schema::TaskGroup& group : job.task_groups()) {
    const int64_t own = group.update().max_parallel();
    if (own > 0 && (names.empty() || names.contains(group.name()))) least = std::min(own, least.value_or(own));
  }
  return least;
}

// One group that asks for the processor time and memory which these groups need all the time.
schema::TaskGroup sum_of_groups(const schema::Job& job, const std::set<std::string>& names) {
  schema::TaskGroup sum;
  sum.set_count(1);
  for (const std::string& name : names) {
    sum.mutable_name()->append(1, '\0').append(name);
    for (const schema::Task& task : model::find_group(job, name)->tasks()) {
      if (!task.lifecycle().hook().empty() && !task.lifecycle().sidecar()) continue;

      schema::Task& part = *sum.add_tasks();
      part.set_name(name + "." + task.name());
      part.set_driver(task.driver());
      part.mutable_resources()->set_cpu(task.resources().cpu());
      part.mutable_resources()->set_memory_mb(task.resources().memory_mb());
    }
  }
  return sum;
}

bool has_paused_alloc(const AllocSet& allocs) {
  return std::ranges::any_of(allocs, [](const JobAlloc& item) { return model::has_paused_task(*item.alloc); });
}

}  // namespace

DeviceTurns::DeviceTurns(EvalRun& run, const AllocSet& allocs) : run_(run) {
  if (!run.fleet) return;

  run.snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const schema::Job* target = run.fleet->version(run.fleet->target(node));
    if (target != run.job) other_targets_.emplace(node.ordinal(), target);
    return true;
  });

  paces_ = fleets::takes_turns(*run.job) && (run.job->type() == "system" || !is_dry_run());
  if (!paces_) return;

  std::map<uint32_t, AllocSet> by_device;
  for (const JobAlloc& item : allocs) {
    const std::optional<uint32_t> ordinal = ordinal_of(item);
    if (ordinal && item.job != nullptr && item.job->create_index() == run.job->create_index())
      by_device[*ordinal].push_back(item);
  }
  for (auto& [ordinal, own] : by_device) {
    if (!sends_back(ordinal, own)) survey(ordinal, std::move(own));
  }
}

bool DeviceTurns::is_dry_run() const { return run_.options.annotate || run_.eval.annotate_plan(); }

std::vector<const schema::Job*> DeviceTurns::versions() const {
  std::map<uint64_t, const schema::Job*> by_number{{run_.job->version(), run_.job}};
  for (const auto& [ordinal, job] : other_targets_) by_number.emplace(job->version(), job);

  std::vector<const schema::Job*> all;
  all.reserve(by_number.size());
  for (const auto& [number, job] : by_number) all.push_back(job);
  return all;
}

std::optional<uint32_t> DeviceTurns::ordinal_of(const JobAlloc& item) const {
  return run_.cluster.columns().ordinal(run_.view_of(*item.alloc).node_id());
}

const schema::Job& DeviceTurns::target_of(uint32_t ordinal) const {
  const auto found = other_targets_.find(ordinal);
  return found == other_targets_.end() ? *run_.job : *found->second;
}

const schema::Job& DeviceTurns::target_of(const JobAlloc& item) const {
  const std::optional<uint32_t> ordinal = other_targets_.empty() ? std::nullopt : ordinal_of(item);
  return ordinal ? target_of(*ordinal) : *run_.job;
}

bool DeviceTurns::goes_back(const JobAlloc& item) const {
  if (!run_.fleet || item.job == nullptr) return false;
  if (going_back_.contains(item.alloc)) return true;

  const schema::DeviceRecord& record = run_.fleet->record(run_.view_of(*item.alloc).node_id());
  return record.has_failure() && record.failure().version() == item.job->version() &&
         target_of(item).version() != item.job->version();
}

bool DeviceTurns::is_unjudged(const JobAlloc& item) const {
  return run_.fleet && run_.fleet->is_unjudged(run_.view_of(*item.alloc)) && ordinal_of(item);
}

bool DeviceTurns::is_on_broken_device(const JobAlloc& item) const {
  return run_.fleet && run_.fleet->is_broken(run_.view_of(*item.alloc).node_id());
}

// ---- What each device has to do ----

bool DeviceTurns::differs(const schema::Job& from, const schema::Job& to, const std::string& group) {
  const auto [known, is_new] = differences_.try_emplace({from.version(), to.version(), group});
  if (is_new) known->second = model::update_kind(from, to, group) == model::UpdateKind::kDestructive;
  return known->second;
}

// The tables know only the nodes that take allocations.
bool DeviceTurns::suits(const Change& change, const schema::TaskGroup& group) {
  if (!run_.snapshot.node(change.ordinal)->placeable()) return true;

  const GroupTable& table = run_.table(*change.target, group);
  return table.knows(change.ordinal) ||
         is_selected_below_floor(run_.cluster, run_.checker, table.ask(), change.ordinal);
}

// The target may be a still newer version by now, which has to wait for its turn.
bool DeviceTurns::sends_back(uint32_t ordinal, const AllocSet& own) {
  const fleets::Fleet& fleet = *run_.fleet;
  const state::NodeView node = *run_.snapshot.node(ordinal);
  const schema::DeviceRecord& record = fleet.record(node.id());
  const auto is_given_up = [&](const JobAlloc& item) {
    const uint64_t version = item.job->version();
    if (model::terminal(*item.alloc) || version == target_of(ordinal).version()) return false;
    if (goes_back(item)) return true;

    // It may work here, on migrated data. Unless the owner wants reverts, it is left for a newer version directly.
    const schema::StoppedVersion* stop = fleet.stopped(version);
    return stop != nullptr && version != record.good_version() &&
           (stop->revert() || target_of(ordinal).version() < version);
  };
  if (std::ranges::none_of(own, is_given_up)) return false;

  const schema::Job* good = record.has_good_version() ? fleet.version(record.good_version()) : nullptr;
  if (good != nullptr && good != &target_of(ordinal) && fleet.stopped(good->version()) == nullptr) {
    if (&target_of(ordinal) == run_.job && node.placeable()) queued_.insert(ordinal);
    other_targets_[ordinal] = good;
  }

  for (const JobAlloc& item : own) {
    if (item.job->version() != target_of(ordinal).version()) going_back_.insert(item.alloc);
  }
  return true;
}

void DeviceTurns::sort_live(const JobAlloc& item, Change& change) {
  const schema::Job& target = *change.target;
  const std::string& name = item.alloc->task_group();
  if (item.job->version() == target.version()) {
    const state::AllocView& view = run_.view_of(*item.alloc);
    if (fleets::awaits_verdict(view) || fleets::has_failed(view)) change.unsettled.insert(name);
    // An allocation that was only updated in place does not show that the device's turn has begun.
    change.has_begun = change.has_begun || view.create_index() > target.job_modify_index();
    return;
  }

  const schema::TaskGroup *before = run_.group_of(*item.job, name), *group = run_.group_of(target, name);
  const schema::Job* version = run_.fleet->version(item.job->version());
  if (before == nullptr || version == nullptr) return;

  change.is_mixed = change.is_mixed || (change.running != nullptr && change.running != version);
  if (change.running == nullptr || version->version() < change.running->version()) change.running = version;

  // A service's instance leaves a node that no longer suits it. A system job just stops there.
  if (group == nullptr) {
    change.removed.push_back(item);
  } else if (group->count() > 0 &&
             (suits(change, *group) ? differs(*version, target, name) : target.type() == "service")) {
    change.replaced.push_back(item);
    change.groups.insert(name);
  }
}

void DeviceTurns::survey(uint32_t ordinal, AllocSet own) {
  const state::NodeView node = *run_.snapshot.node(ordinal);
  Change change{.ordinal = ordinal, .target = &target_of(ordinal), .all = std::move(own)};
  const schema::Job& target = *change.target;
  if (target.type() == "service" && node.status() == state::NodeStatus::kReady && !node.placeable()) return;

  std::set<std::string_view> present;
  for (const JobAlloc& item : change.all) {
    if (model::terminal(*item.alloc)) continue;
    present.insert(item.alloc->task_group());
    sort_live(item, change);
  }
  for (const schema::TaskGroup& group : target.task_groups()) {
    if (change.running == nullptr || present.contains(group.name()) || group.count() == 0) continue;
    if (differs(*change.running, target, group.name()) && suits(change, group)) change.groups.insert(group.name());
  }

  // A group without `update` gets no verdict, so only its node can wait for it.
  change.unsettled.insert(change.groups.begin(), change.groups.end());
  std::erase_if(change.unsettled, [&](const std::string& name) { return !least_max_parallel(target, {name}); });
  const bool takes_turns = node.placeable() && !run_.cluster.is_below_floor(ordinal);
  if (takes_turns && !run_.fleet->is_broken(node.id()))
    unsettled_[target.version()].insert(change.unsettled.begin(), change.unsettled.end());
  if (change.groups.empty() && change.removed.empty()) return;

  // Its record has yet to decide what follows a failure, or it has no way back.
  const bool has_no_way_back = !run_.fleet->record(node.id()).has_good_version();
  const auto has_just_failed = [&](const JobAlloc& item) {
    return item.job->version() == target.version() &&
           (is_unjudged(item) || (has_no_way_back && item.alloc->client_status() == "failed"));
  };
  change.has_begun = change.has_begun || std::ranges::any_of(change.all, has_just_failed);
  change.max_parallel = least_max_parallel(target, change.groups);
  if (takes_turns) changes_[target.version()].push_back(std::move(change));
  else keep_waiting(change);
}

// A group waits for those on its own device, and for one that runs only on others.
void DeviceTurns::order_groups(std::vector<Change>& changes) {
  for (Change& change : changes) {
    const schema::Job& target = *change.target;
    for (const std::string& name : unsettled_[target.version()]) {
      if (target.type() == "system" && !suits(change, *run_.group_of(target, name))) change.unsettled.insert(name);
    }
    change.held_back = fleets::groups_held_back(target, change.groups, change.unsettled);
  }
}

int64_t DeviceTurns::replacements(const std::string& group) const {
  const auto found = changes_.find(run_.job->version());
  if (found == changes_.end()) return 0;

  const auto is_of_group = [&](const JobAlloc& item) { return item.alloc->task_group() == group; };
  return std::ranges::count_if(found->second,
                               [&](const Change& change) { return std::ranges::any_of(change.replaced, is_of_group); });
}

// ---- Turns ----

UpdateTurn DeviceTurns::readiness_of(const Change& change) {
  using enum UpdateTurn;
  std::set<UpdateTurn> turns;
  uint64_t rounds = 0;
  for (const JobAlloc& item : change.replaced) {
    turns.insert(update_turn(run_, item, *change.target, *run_.group_of(*change.target, item.alloc->task_group())));
    rounds = std::max(rounds, item.alloc->update_order().turn());
  }

  if (rounds >= kMaxLockRounds && turns.contains(kPrepared)) turns.erase(kToAskAgain);
  for (const UpdateTurn turn : {kParked, kToAsk, kPreparing, kToAskAgain, kPrepared}) {
    if (turns.contains(turn)) return turn;
  }
  return kAtOnce;
}

bool DeviceTurns::has_room(const Change& change) {
  if (change.target->type() != "system") return true;

  const AllocSet leaving = merged(change.replaced, change.removed);
  for (const JobAlloc& item : leaving) {
    run_.stop({item, model::kAllocUpdating, {}, {}});
    run_.touch(change.ordinal, item.alloc->task_group(), -1);
  }

  const auto fits = [&](const schema::TaskGroup& group, const std::string& name) {
    GroupTable& table = run_.table(*change.target, group);
    const std::string alloc_name = model::alloc_name(run_.job->id(), name, 0);
    const auto chosen =
        table.select_on(change.ordinal, {.alloc_name = alloc_name, .preempt_below = run_.preempt_below()}, run_.rng);
    const std::optional<schema::AllocMetric> why = chosen ? run_.over_quota(*chosen) : table.failure();
    if (why) refusals_.push_back({change.ordinal, name, *why});
    return !why;
  };
  bool all_fit = std::ranges::all_of(
      change.groups, [&](const std::string& name) { return fits(*run_.group_of(*change.target, name), name); });
  if (all_fit && change.groups.size() > 1)
    all_fit = fits(sums_.emplace_back(sum_of_groups(*change.target, change.groups)), *change.groups.begin());

  for (const JobAlloc& item : leaving | std::views::reverse) {
    run_.undo_stop(*item.alloc);
    run_.touch(change.ordinal, item.alloc->task_group(), 1);
  }
  return all_fit;
}

void DeviceTurns::keep_waiting(const Change& change) {
  for (const JobAlloc& item : change.all) held_.insert(item.alloc);
  if (!change.has_begun) other_targets_[change.ordinal] = change.running;
}

void DeviceTurns::go_on(const Change& change) {
  if (replaces_now(change.readiness)) {
    queued_.erase(change.ordinal);
    for (const JobAlloc& item : change.replaced)
      (change.held_back.contains(item.alloc->task_group()) ? held_ : due_).insert(item.alloc);
    return;
  }

  keep_waiting(change);
  if (!needs_order(change.readiness)) return;
  for (const JobAlloc& item : change.replaced) {
    const schema::TaskGroup& group = *run_.group_of(*change.target, item.alloc->task_group());
    if (update_turn(run_, item, *change.target, group) == change.readiness)
      orders_[item.alloc] = change.target->version();
  }
}

// All `changes` have the same target.
void DeviceTurns::pace(std::vector<Change>& changes, Allowance allowance) {
  const schema::Job& target = *changes.front().target;
  const std::set<NodeId> trying = fleets::devices_trying(run_.snapshot, *run_.fleet, target);
  const bool is_held_up = allowance.is_paused || run_.fleet->is_held_up(target.version());
  int64_t taken = std::ssize(trying);
  const auto lacks_canary = [&](const std::string& group) {
    return allowance.canaries.contains(group) && allowance.canaries[group] > 0;
  };
  const auto has_turn = [&](const Change& change) {
    const bool is_trying = trying.contains(run_.cluster.columns().id(change.ordinal));
    if (!change.max_parallel || (is_trying && change.has_begun)) return true;
    if (taken - (is_trying ? 1 : 0) >= *change.max_parallel) return false;
    return change.has_begun ||
           (!is_held_up && (allowance.canaries.empty() || std::ranges::any_of(change.groups, lacks_canary)));
  };

  for (Change& change : changes) {
    if (!change.has_begun && has_turn(change)) change.readiness = readiness_of(change);
  }
  std::ranges::stable_sort(changes, {}, [](const Change& change) {
    return std::tuple(!change.has_begun, !change.is_mixed, has_paused_alloc(change.replaced), change.readiness);
  });

  for (const Change& change : changes) {
    const bool has_step = change.groups.empty() || change.held_back.size() < change.groups.size();
    const bool may_go = has_step && change.readiness != UpdateTurn::kParked && has_turn(change);
    const bool goes = may_go && has_room(change);
    if (&target == run_.job && !change.has_begun && may_go == goes) queued_.insert(change.ordinal);

    if (goes) go_on(change);
    else keep_waiting(change);

    const NodeId node = run_.cluster.columns().id(change.ordinal);
    const bool is_broken = run_.fleet->is_broken(node);
    if (goes && !trying.contains(node) && !(is_broken && change.has_begun)) ++taken;
    for (auto& [group, lacking] : allowance.canaries) {
      if ((goes || change.has_begun) && !is_broken && change.groups.contains(group)) --lacking;
    }
  }
}

void DeviceTurns::give_turns(const Allowance& allowance) {
  for (auto& [version, changes] : changes_) {
    if (!is_dry_run()) order_groups(changes);
    pace(changes, version == run_.job->version() ? allowance : Allowance());
  }
}

bool DeviceTurns::give_order(const JobAlloc& item) {
  const auto order = orders_.find(item.alloc);
  if (order != orders_.end()) ask_to_prepare(run_, item, order->second);
  return order != orders_.end();
}

}  // namespace steppe::scheduler
