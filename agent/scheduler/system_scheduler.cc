// system and sysbatch: `count` allocs of each group on every feasible node. Only sysbatch has more than one.
//
// A system job's canary replaces the old alloc on its node. `canary` is a percentage of the allocs to replace, rounded
// up, and at most `max_parallel`; the others wait for the promotion.
//
// The nodes of a fleet have different targets (device_turns.h). Each version is then reconciled with its own nodes. Only
// the newest has deployments, which the duty "fleets" ends.
#include <algorithm>
#include <set>
#include <utility>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/stopped_service.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/device_turns.h"
#include "agent/scheduler/system_retry.h"
#include "agent/scheduler/together.h"
#include "agent/scheduler/update_turn.h"
#include "agent/schema/alloc.pb.h"
#include "agent/scheduler/alloc_sort.h"
#include "agent/scheduler/eval_run.h"

namespace steppe::scheduler {
namespace {

constexpr std::string_view kDeployed = "Deployment completed successfully";

class SystemRun {
 public:
  explicit SystemRun(EvalRun& run) : run_(run), sysbatch_(run.eval.type() == "sysbatch") {}

  void operator()() {
    allocs_ = run_.load_allocs();
    tainted_ = run_.tainted_nodes();
    run_.mark_stopped_lost(allocs_, tainted_);
    hurry_waiting_stops(run_, allocs_);
    turns_.emplace(run_, allocs_);
    load_deployment();
    if (run_.fleet) give_turns();
    stop_unwanted();
    if (!model::job_stopped(run_.job)) {
      for (const schema::Job* version : turns_->versions()) reconcile_version(*version);
    }
    finish_deployment();
    retries_.finish();
    run_.annotate(desired_);
    run_.finish();
    split_blocked();
    // Said, but not waited for: a node that registers or changes has each system job evaluated.
    for (const auto& [group, metric] : nowhere_) run_.fail_group(group, metric);
  }

 private:
  // The place of one alloc: a node, and the index in the alloc's name.
  struct Seat {
    uint32_t ordinal;
    uint64_t index;
    auto operator<=>(const Seat&) const = default;
  };

  struct GroupWork {
    std::set<Seat> occupied;           // those that need no new alloc of the group
    std::vector<JobAlloc> destructive, going_back;
    std::map<Seat, const JobAlloc*> failed;  // the last of each seat, so that its data and its history are found
    bool had_current = false;          // some alloc already runs this version
    int64_t unhealthy = 0, unknown = 0;
    int64_t settled = 0;  // run this version since before the deployment
    int64_t late = 0;     // begin with this version now, or have yet to prove it
    int64_t away = 0;     // of the deployment, on nodes that left before their verdict
    std::map<Seat, const JobAlloc*> ended;  // the last of each seat
    std::map<Seat, const JobAlloc*> below_floor;  // the last of each seat on such a node, also one that runs
    int64_t canaries = 0, desired_canaries = 0;  // both 0 after the promotion
  };

  static uint64_t index_of(const JobAlloc& item) { return model::alloc_index(item.alloc->name()).value_or(0); }

  bool is_newest() const { return job_ == run_.job; }
  bool takes_version(uint32_t ordinal) const { return &turns_->target_of(ordinal) == job_; }

  bool rolls(const schema::TaskGroup& group) const { return !sysbatch_ && group.update().max_parallel() > 0; }

  // Null: the group is in no deployment yet.
  const schema::DeploymentState* state_of(const schema::TaskGroup& group) const {
    if (!deployment_) return nullptr;
    const auto found = deployment_->task_groups().find(group.name());
    return found == deployment_->task_groups().end() ? nullptr : &found->second;
  }

  // `replaced`: how many allocs the version replaces, or 0 if some alloc runs it already.
  int64_t desired_canaries(const schema::TaskGroup& group, int64_t replaced) const {
    if (!is_newest()) return 0;
    if (const auto* state = state_of(group)) return state->promoted() ? 0 : state->desired_canaries();
    if (!rolls(group) || deployment_ || was_deployed_) return 0;
    const int64_t percent = std::clamp<int64_t>(group.update().canary(), 0, 100);
    return std::min((percent * replaced + 99) / 100, group.update().max_parallel());
  }

  void give_turns() {
    DeviceTurns::Allowance allowance{.is_paused = deployment_ && deployment_->status() == "paused"};
    for (const schema::TaskGroup& group : job_->task_groups()) {
      if (group.update().canary() == 0) continue;

      const auto is_current = [&](const JobAlloc& item) {
        return item.alloc->task_group() == group.name() && !model::terminal(*item.alloc) && of_current_version(item) &&
               !tainted_.contains(item.alloc->node_id());
      };
      const auto is_canary = [&](const JobAlloc& item) {
        return is_current(item) && in_deployment(item) && item.alloc->deployment_status().canary();
      };
      const int64_t replaced = std::ranges::any_of(allocs_, is_current) ? 0 : turns_->replacements(group.name());
      if (const int64_t desired = desired_canaries(group, replaced); desired > 0)
        allowance.canaries[group.name()] = desired - std::ranges::count_if(allocs_, is_canary);
    }

    turns_->give_turns(allowance);
    for (const DeviceTurns::Refusal& one : turns_->refusals()) note_no_room(one.group, one.ordinal, one.why);
  }

  void note_no_room(const std::string& group, uint32_t ordinal, const schema::AllocMetric& why) {
    ++(*run_.out.eval.mutable_queued_allocations())[group];
    if (run_.failed(group)) run_.coalesce(group);
    else run_.fail_group(group, why);
    full_nodes_.insert(ordinal);
  }

  // The alloc that was placed last becomes a canary, if one is lacking.
  void count_canary(const schema::TaskGroup& group, GroupWork& work) {
    if (work.canaries >= work.desired_canaries) return;
    ++work.canaries;
    placed_.back()->mutable_deployment_status()->set_canary(true);
    auto& desired = desired_[group.name()];
    desired.set_canary(desired.canary() + 1);
  }

  // Nodes that left during the deployment are not waited for.
  bool deployed(const schema::TaskGroup& group, const GroupTable& table, const GroupWork& work) const {
    const auto* state = state_of(group);
    if (state == nullptr) return true;
    if (work.desired_canaries != 0 || work.unknown + work.unhealthy != 0) return false;
    if (proven()) return state->healthy_allocs() > 0 || work.away == 0;

    const int64_t nodes = std::max<int64_t>(std::ssize(table.feasible().nodes) - work.settled, 1);
    return state->healthy_allocs() >= std::min(state->desired_total(), nodes);
  }

  // Whether a deployment of this version has succeeded, so that any further one is for late nodes.
  bool proven() const { return run_.job->stable(); }

  bool in_deployment(const JobAlloc& item) const { return deployment_ && item.alloc->deployment_id() == deployment_->id(); }

  // Its node left, and its deployment ended without it.
  bool is_unproven(const JobAlloc& item) const {
    return of_current_version(item) && !item.alloc->deployment_id().empty() && !in_deployment(item) && !item.alloc->deployment_status().healthy();
  }

  // A new node is not late: its failure says nothing against the version.
  bool missed_version(const JobAlloc& ended) const {
    return is_unproven(ended) || (!of_current_version(ended) && ended.alloc->client_status() != "failed");
  }

  // A sysbatch job runs on the nodes that were there when it was registered, and on later ones only when it is asked
  // to. The trigger alone does not tell: a node's evaluation may stand in for that of the registration.
  bool came_late(uint32_t ordinal) const {
    return sysbatch_ && run_.eval.triggered_by() == "node-update" &&
           run_.snapshot.node(ordinal)->create_index() > run_.job->job_modify_index();
  }

  void load_deployment() {
    if (const auto latest = run_.snapshot.latest_deployment(run_.eval.namespace_(), run_.eval.job_id())) {
      deployment_ = latest->decode();
    }
    if (!deployment_) return;
    const bool stopped = model::job_stopped(run_.job);
    const bool current = !stopped && deployment_->job_version() == run_.job->version() &&
                         deployment_->job_create_index() == run_.job->create_index();
    if (!current && deployment_active(*deployment_)) {
      update_deployment("cancelled",
                        stopped ? "Cancelled because job is stopped" : "Cancelled due to newer version of job");
    }
    // A fleet's version is stopped by its own record.
    const bool over = deployment_->status() == "cancelled" || deployment_->status() == "successful" || (run_.fleet && deployment_->status() == "failed");
    was_deployed_ = current && over;
    if (!current || over) deployment_.reset();
  }

  void update_deployment(std::string_view status, std::string_view description) {
    auto& update = *run_.out.plan.add_deployment_updates();
    update.set_deployment_id(deployment_->id());
    update.set_status(std::string(status));
    update.set_status_description(std::string(description));
    update.set_updated_at(run_.options.now.unix_ns);
  }

  bool is_down(const JobAlloc& item) const {
    const auto it = tainted_.find(item.alloc->node_id());
    return it != tainted_.end() && it->second == NodeFate::kDown;
  }

  void stop(const JobAlloc& item, model::StopReason reason, std::string_view client_status) {
    run_.stop({item, reason, client_status, {}});
    auto& desired = desired_[item.alloc->task_group()];
    desired.set_stop(desired.stop() + 1);
  }

  bool of_current_version(const JobAlloc& item) const {
    return item.job != nullptr && item.job->version() == job_->version() && item.job->create_index() == job_->create_index();
  }

  // Comes first, so that a renamed group finds the room of the old one.
  void stop_unwanted() {
    const bool stopped = model::job_stopped(run_.job);
    for (const JobAlloc& item : allocs_) {
      // The new cause tells its node that the writable layers are no longer wanted.
      if (stopped && item.job != nullptr && model::leaves_layers(*item.job, *item.alloc))
        run_.plan.stop(*item.alloc, model::kAllocOfStoppedJob, {}, {});
      if (model::terminal(*item.alloc)) continue;
      const schema::TaskGroup* group = stopped ? nullptr : run_.group_of(turns_->target_of(item), item.alloc->task_group());
      const bool waits = !stopped && turns_->holds(item);
      if (group != nullptr && group->count() > 0) continue;

      // An edge node must get the stop together with a renamed group's allocation, which only an online node can take.
      const auto fate = tainted_.find(item.alloc->node_id());
      if (is_down(item)) stop(item, model::kAllocLost, "lost");
      else if (stopped) stop(item, model::kAllocOfStoppedJob, "");
      else if (fate != tainted_.end() && (waits || item.away)) keep_or_lose(item, fate->second);
      else if (item.alloc->desired_transition().migrate()) stop(item, model::kAllocNodeTainted, "");
      else if (turns_->goes_back(item) && fleets::has_failed(run_.view_of(*item.alloc))) stop(item, model::kAllocGoesBack, "");
      else if (!waits && !item.away) stop(item, group == nullptr ? model::kAllocOfRemovedGroup : model::kAllocNotNeeded, "");
      else if (waits) turns_->give_order(item);
    }
  }

  void reconcile_version(const schema::Job& version) {
    job_ = &version;
    for (const auto& group : version.task_groups()) {
      if (!run_.out.eval.queued_allocations().contains(group.name())) (*run_.out.eval.mutable_queued_allocations())[group.name()] = 0;
      if (group.count() > 0) reconcile_group(group);
    }
  }

  void reconcile_group(const schema::TaskGroup& group) {
    GroupWork work;
    for (const JobAlloc& item : allocs_) {
      if (item.alloc->task_group() != group.name() || &turns_->target_of(item) != job_) continue;
      sort_alloc(item, group, work);
    }
    GroupTable& table = run_.table(*job_, group);
    const int64_t replaced = run_.fleet ? turns_->replacements(group.name()) : std::ssize(work.destructive);
    work.desired_canaries = desired_canaries(group, work.had_current ? 0 : replaced);
    place_missing(group, table, work);
    place_as_they_were(group, table, work);
    const bool all_replaced = replace(group, table, work);
    if (!is_newest()) return;
    record_deployment(group, table, work);
    unfinished_ = unfinished_ || !all_replaced || !deployed(group, table, work);
  }

  // Decides what becomes of an alloc that exists.
  void sort_alloc(const JobAlloc& item, const schema::TaskGroup& group, GroupWork& work) {
    auto& desired = desired_[group.name()];
    const schema::Allocation& alloc = *item.alloc;
    const auto ordinal = run_.cluster.columns().ordinal(run_.view_of(alloc).node_id());
    if (ordinal && run_.cluster.is_below_floor(*ordinal)) work.below_floor[{*ordinal, index_of(item)}] = &item;
    if (model::terminal(alloc)) {
      if (ordinal && alloc.client_status() == "failed") work.failed[{*ordinal, index_of(item)}] = &item;
      if (ordinal) work.ended[{*ordinal, index_of(item)}] = &item;
      // A sysbatch run that ended, well or not, is over for this version.
      const auto& transition = alloc.desired_transition();
      const bool ran = !model::server_terminal(alloc) ||
                       (transition.migrate_disable_placement() ? !transition.force_reschedule() : model::ran_successfully(alloc));
      if (sysbatch_ && ran && ordinal && of_current_version(item) && alloc.client_status() != "lost") {
        work.occupied.insert({*ordinal, index_of(item)});
        desired.set_ignore(desired.ignore() + 1);
      }
      return;
    }
    const auto fate = tainted_.find(alloc.node_id());
    if (fate != tainted_.end()) {
      work.away += item.away && in_deployment(item) && !alloc.deployment_status().has_healthy();
      keep_or_lose(item, fate->second);
      return;
    }
    if (alloc.desired_transition().migrate()) {
      stop(item, model::kAllocNodeTainted, "");
      return;
    }
    if (!ordinal) return;
    const auto node = run_.snapshot.node(*ordinal);
    work.had_current = work.had_current || of_current_version(item);
    work.canaries += deployment_ && alloc.deployment_id() == deployment_->id() && alloc.deployment_status().canary();
    const Seat seat{*ordinal, index_of(item)};
    if (!node->placeable() || waits_for_upgrade(run_.table(*job_, group), *ordinal)) {
      // What runs on a node that takes nothing new stays as it is.
      work.away += item.away && in_deployment(item) && !alloc.deployment_status().healthy();
      work.occupied.insert(seat);
      desired.set_ignore(desired.ignore() + 1);
      return;
    }
    if (!run_.table(*job_, group).knows(*ordinal)) {
      stop(item, model::kAllocNotNeeded, "");
      return;
    }
    if (std::cmp_greater_equal(seat.index, group.count()) || !work.occupied.insert(seat).second) {
      stop(item, model::kAllocNotNeeded, "");
      return;
    }
    judge_update(item, group, work);
  }

  bool waits_for_upgrade(const GroupTable& table, uint32_t ordinal) {
    return !table.knows(ordinal) && is_selected_below_floor(run_.cluster, run_.checker, table.ask(), ordinal);
  }

  void keep_or_lose(const JobAlloc& item, NodeFate fate) {
    const bool unknown = item.alloc->client_status() == "unknown";
    const auto since = unknown_since(*item.alloc);
    const bool may_wait = lost_after(item) > Duration::zero() &&
                          !(unknown && since && run_.options.now >= *since + lost_after(item));
    if (fate == NodeFate::kDisconnected && may_wait && (item.alloc->client_status() == "running" || (item.edge && !unknown))) {
      schema::Allocation update = *item.alloc;
      update.set_client_status("unknown");
      update.set_client_description(std::string(kAllocUnknown));
      note_status(update, "unknown", run_.options.now);
      if (item.job != nullptr) *update.mutable_job() = *item.job;
      run_.plan.add(std::move(update));
      auto& desired = desired_[item.alloc->task_group()];
      desired.set_disconnect(desired.disconnect() + 1);
      return;
    }
    if (fate == NodeFate::kDisconnected && may_wait && unknown) return;
    stop(item, model::kAllocLost, "lost");
  }

  void judge_update(const JobAlloc& item, const schema::TaskGroup& group, GroupWork& work) {
    auto& desired = desired_[group.name()];
    if (turns_->holds(item)) {
      turns_->give_order(item);
      work.late += !of_current_version(item) && !full_nodes_.contains(*run_.cluster.columns().ordinal(run_.view_of(*item.alloc).node_id()));
      desired.set_ignore(desired.ignore() + 1);
      return;
    }
    if (of_current_version(item)) {
      const auto& status = item.alloc->deployment_status();
      if (run_.fleet) {
        withdraw_order(run_, item);
      } else if (in_deployment(item)) {
        work.unhealthy += status.has_healthy() && !status.healthy();
        work.unknown += !status.has_healthy();
      } else if (rolls(group) && is_unproven(item) && (!deployment_ || deployment_active(*deployment_))) {
        in_place_.push_back(item);
        ++work.late;
        ++work.unknown;
      } else {
        ++work.settled;
      }
      desired.set_ignore(desired.ignore() + 1);
      return;
    }
    const model::UpdateKind kind = item.job == nullptr ? model::UpdateKind::kDestructive
                                                       : model::update_kind(*item.job, *job_, group.name());
    // An allocation that is updated in place outside a deployment would keep its verdict.
    const bool goes_back = turns_->goes_back(item);
    if (kind == model::UpdateKind::kDestructive || (goes_back && fleets::has_failed(run_.view_of(*item.alloc)))) {
      (goes_back ? work.going_back : work.destructive).push_back(item);
      return;
    }
    if (is_newest()) in_place_.push_back(item);
    else update_in_place(item, item.alloc->deployment_id());
    ++work.late;
    desired.set_in_place_update(desired.in_place_update() + 1);
  }

  int64_t limit_of(const schema::TaskGroup& group, const GroupWork& work) const {
    if (!rolls(group) || run_.fleet) return static_cast<int64_t>(work.destructive.size());
    if (deployment_ && (deployment_->status() == "failed" || deployment_->status() == "paused")) return 0;
    if (work.unhealthy > 0) return 0;
    if (work.desired_canaries > 0) return std::max<int64_t>(work.desired_canaries - work.canaries, 0);
    return std::max<int64_t>(group.update().max_parallel() - work.unknown, 0);
  }

  // False: some allocation has yet to be replaced.
  bool replace(const schema::TaskGroup& group, GroupTable& table, GroupWork& work) {
    for (const JobAlloc& item : work.going_back) {
      const bool has_failed = fleets::has_failed(run_.view_of(*item.alloc));
      replace_one(group, table, item, has_failed ? model::kAllocGoesBack : model::kAllocUpdating);
    }

    auto& desired = desired_[group.name()];
    int64_t left = limit_of(group, work);
    bool all_replaced = true;
    if (left > 0) order_for_update(work.destructive, job_->version());
    for (const JobAlloc& item : work.destructive) {
      UpdateTurn turn = UpdateTurn::kPrepared;
      if (!turns_->is_due(item)) turn = left > 0 ? update_turn(run_, item, *job_, group) : UpdateTurn::kParked;
      if (!replaces_now(turn)) {
        if (needs_order(turn)) ask_to_prepare(run_, item, job_->version());
        left -= turn != UpdateTurn::kParked;
        ++work.late;
        all_replaced = false;
        desired.set_ignore(desired.ignore() + 1);
      } else if (replace_one(group, table, item, model::kAllocUpdating)) {
        --left;
        ++work.late;
        if (!turns_->is_on_broken_device(item)) count_canary(group, work);
      }
    }
    return all_replaced;
  }

  bool replace_one(const schema::TaskGroup& group, GroupTable& table, const JobAlloc& item, model::StopReason reason) {
    const uint32_t ordinal = *run_.cluster.columns().ordinal(run_.view_of(*item.alloc).node_id());
    run_.stop({item, reason, {}, {}});
    run_.touch(ordinal, group.name(), -1);
    if (place_on(group, table, {ordinal, index_of(item)}, &item)) {
      auto& desired = desired_[group.name()];
      desired.set_destructive_update(desired.destructive_update() + 1);
      return true;
    }
    run_.undo_stop(*item.alloc);
    run_.touch(ordinal, group.name(), 1);
    return false;
  }

  void place_missing(const schema::TaskGroup& group, GroupTable& table, GroupWork& work) {
    // A datacenter without nodes may get some; nodes that are all filtered out are most often a mistake.
    if (is_newest() && table.feasible().nodes.empty() && work.occupied.empty() && table.failure().nodes_filtered() > 0) {
      nowhere_.emplace(group.name(), table.failure());
    }
    auto& desired = desired_[group.name()];
    for (const uint32_t ordinal : table.feasible().nodes) {
      if (came_late(ordinal) || !takes_version(ordinal)) continue;
      for (Seat seat{ordinal, 0}; std::cmp_less(seat.index, group.count()); ++seat.index) {
        if (work.occupied.contains(seat)) continue;

        const JobAlloc* failed = work.failed.contains(seat) ? work.failed.at(seat) : nullptr;
        // Its device's record decides which version comes next.
        if (failed != nullptr && turns_->is_unjudged(*failed)) continue;
        const bool retries = failed != nullptr && !sysbatch_ && of_current_version(*failed) && failed->alloc->next_allocation().empty();
        // A version that fails reaches no further node meanwhile.
        work.unhealthy += retries && deployment_ && failed->alloc->deployment_id() == deployment_->id();
        if (retries && retries_.waits(*failed->alloc)) continue;

        desired.set_place(desired.place() + 1);
        // A canary that was stopped comes back on its node, and costs no further node its old alloc.
        const bool placed = place_on(group, table, seat, failed);
        const bool late = placed && work.ended.contains(seat) && missed_version(*work.ended.at(seat)) && !(run_.fleet && retries);
        work.late += late;
        // A node that was broken anyway must not fail the deployment of the late ones.
        if (placed && !late && proven() && (failed == nullptr || !in_deployment(*failed))) unjudged_.insert(placed_.back());
        if (placed && retries) retries_.track(*failed->alloc, *placed_.back());
        const bool is_broken = failed != nullptr && turns_->is_on_broken_device(*failed);
        if (placed && is_broken && retries) unjudged_.insert(placed_.back());
        if (placed && !is_broken && deployment_ && deployment_active(*deployment_)) count_canary(group, work);
      }
    }
  }

  // A node below the floor gets no other version, so it gets back the one that has failed or was interrupted there.
  void place_as_they_were(const schema::TaskGroup& group, const GroupTable& table, const GroupWork& work) {
    for (const auto& [seat, last] : work.below_floor) {
      const bool has_failed = last->alloc->client_status() == "failed";
      if (sysbatch_ || work.occupied.contains(seat) || !(has_failed || was_interrupted(*last->alloc))) continue;
      if (!waits_for_upgrade(table, seat.ordinal) || last->job->create_index() != job_->create_index()) continue;

      const schema::TaskGroup& before = *run_.group_of(*last->job, group.name());
      GroupTable& its_table = run_.table(*last->job, before);
      if (!its_table.knows(seat.ordinal) || (has_failed && retries_.waits(*last->alloc))) continue;

      const schema::Job* wanted = std::exchange(job_, last->job);
      if (place_on(before, its_table, seat, last) && has_failed) retries_.track(*last->alloc, *placed_.back());
      job_ = wanted;
    }
  }

  bool place_on(const schema::TaskGroup& group, GroupTable& table, Seat seat, const JobAlloc* previous) {
    GroupTable::Request request;
    const std::string name = model::alloc_name(run_.job->id(), group.name(), seat.index);
    request.alloc_name = name;
    request.preempt_below = run_.preempt_below();
    const auto too_small = together_.refusal_on(seat.ordinal);
    auto chosen = too_small ? std::nullopt : table.select_on(seat.ordinal, request, run_.rng);
    ++run_.out.scored;
    const auto over_quota = chosen ? run_.over_quota(*chosen) : std::nullopt;
    if (!chosen || over_quota) {
      note_no_room(group.name(), seat.ordinal, over_quota ? *over_quota : too_small ? *too_small : table.failure());
      return false;
    }
    schema::Allocation alloc;
    alloc.set_name(name);
    if (previous != nullptr) alloc.set_previous_allocation(previous->alloc->id());
    if (!is_newest()) *alloc.mutable_job() = *job_;
    placed_.push_back(&run_.place(std::move(alloc), group, std::move(*chosen)));
    if (!is_newest()) unjudged_.insert(placed_.back());
    return true;
  }

  // One deployment per new version that has something to do, and another whenever nodes return that have missed it.
  void record_deployment(const schema::TaskGroup& group, const GroupTable& table, const GroupWork& work) {
    const auto is_queued = [&](uint32_t at) { return turns_->queued().contains(at); };
    const auto is_meant = [&](uint32_t at) { return !run_.fleet || run_.fleet->target(*run_.snapshot.node(at)) == job_->version(); };
    const int64_t nodes = std::ranges::count_if(table.feasible().nodes, is_meant);
    const int64_t late = work.late + std::ranges::count_if(table.feasible().nodes, is_queued);
    if (!rolls(group) || deployment_ || nodes == 0) return;
    if (run_.fleet && run_.fleet->stopped(job_->version()) != nullptr) return;
    const bool again = was_deployed_ || work.had_current || proven();
    if (again && late == 0) return;
    auto& d = *run_.out.plan.mutable_deployment();
    if (d.id().empty()) {
      d.set_id(Uuid::random(run_.rng).text());
      d.set_namespace_(run_.job->namespace_());
      d.set_job_id(run_.job->id());
      d.set_job_version(run_.job->version());
      d.set_job_modify_index(run_.job->modify_index());
      d.set_job_spec_modify_index(run_.job->job_modify_index());
      d.set_job_create_index(run_.job->create_index());
      d.set_status("running");
      d.set_status_description("Deployment is running");
      d.set_eval_priority(run_.eval.priority());
      d.set_create_time(run_.options.now.unix_ns);
      d.set_modify_time(run_.options.now.unix_ns);
    }
    auto& state = (*d.mutable_task_groups())[group.name()];
    state.set_auto_revert(group.update().auto_revert());
    state.set_auto_promote(group.update().auto_promote());
    state.set_progress_deadline(group.update().progress_deadline());
    state.set_desired_total(again ? late : nodes);
    state.set_desired_canaries(work.desired_canaries);
    describe_promotion(d);
  }

  void update_in_place(const JobAlloc& item, const std::string& deployment_id) {
    schema::Allocation update = *item.alloc;
    update.set_eval_id(run_.eval.id());
    update.set_modify_time(run_.options.now.unix_ns);
    model::withdraw_order(update);
    if (!is_newest()) *update.mutable_job() = *job_;
    if (update.deployment_id() != deployment_id) {
      update.set_deployment_id(deployment_id);
      update.clear_deployment_status();
    }
    run_.plan.add(std::move(update));
  }

  void finish_deployment() {
    std::string id = deployment_ ? deployment_->id() : run_.out.plan.deployment().id();
    const bool active = !deployment_ || deployment_active(*deployment_);
    if (!active) id.clear();
    for (schema::Allocation* alloc : placed_) {
      if (!unjudged_.contains(alloc)) alloc->set_deployment_id(id);
    }
    for (const JobAlloc& item : in_place_) update_in_place(item, id);
    if (!id.empty()) run_.out.eval.set_deployment_id(id);
    if (!deployment_ || !active || unfinished_ || placed_.size() > unjudged_.size() || !in_place_.empty()) return;
    if (!run_.fleet) update_deployment("successful", kDeployed);
  }

  // A system job waits node by node: each blocked evaluation names the node that had no room.
  void split_blocked() {
    if (!run_.out.blocked) return;
    for (const uint32_t ordinal : full_nodes_) {
      auto& blocked = run_.out.blocked_nodes.emplace_back(*run_.out.blocked);
      blocked.set_id(Uuid::random(run_.rng).text());
      blocked.set_node_id(run_.cluster.columns().id(ordinal).text());
    }
    run_.out.blocked.reset();
    if (!run_.out.blocked_nodes.empty()) run_.out.eval.set_blocked_eval(run_.out.blocked_nodes.front().id());
  }

  EvalRun& run_;
  bool sysbatch_;
  SystemRetries retries_{run_};
  Together together_{run_};
  AllocSet allocs_;
  std::optional<DeviceTurns> turns_;
  const schema::Job* job_ = run_.job;  // the version that is being reconciled
  std::map<std::string, NodeFate> tainted_;
  std::optional<schema::Deployment> deployment_;
  bool was_deployed_ = false;  // this version's is over
  std::map<std::string, schema::DesiredUpdates> desired_;
  std::vector<JobAlloc> in_place_;
  std::vector<schema::Allocation*> placed_;
  std::set<const schema::Allocation*> unjudged_;  // of placed_; looked up only
  std::set<uint32_t> full_nodes_;
  std::map<std::string, schema::AllocMetric> nowhere_;  // groups that no node may run
  bool unfinished_ = false;  // some group's deployment
};

}  // namespace

void run_system(EvalRun& run) { SystemRun run_once(run); run_once(); }

}  // namespace steppe::scheduler
