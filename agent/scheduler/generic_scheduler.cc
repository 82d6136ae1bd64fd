// service and batch: what the reconciler asks for, placed.
#include <algorithm>
#include <ranges>

#include "agent/model/alloc_status.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/overlap/overlap.h"
#include "agent/model/reschedule.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/device_turns.h"
#include "agent/scheduler/home_rule.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/scheduler/together.h"
#include "agent/scheduler/update_order.h"
#include "agent/scheduler/update_turn.h"
#include "agent/schema/alloc.pb.h"
#include "agent/scheduler/eval_run.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {
namespace {

class GenericRun {
 public:
  explicit GenericRun(EvalRun& run) : run_(run) {}

  void operator()() {
    const AllocSet& allocs = allocs_;
    const auto tainted = run_.tainted_nodes();
    run_.mark_stopped_lost(allocs, tainted);
    hurry_waiting_stops(run_, allocs);
    turns_.emplace(run_, allocs);
    std::optional<schema::Deployment> deployment;
    if (const auto latest = run_.snapshot.latest_deployment(run_.eval.namespace_(), run_.eval.job_id())) {
      deployment = latest->decode();
    }
    ReconcileInput input;
    input.eval = &run_.eval;
    input.job = run_.job;
    input.allocs = allocs;
    input.deployment = deployment ? &*deployment : nullptr;
    input.tainted = tainted;
    input.handing_over = handing_over(allocs);
    input.batch = run_.eval.type() == "batch";
    input.now = run_.options.now;
    input.update_kind = [this](const JobAlloc& item, const schema::TaskGroup& group) { return judge(item, group); };
    input.has_one_writer = [this](const schema::TaskGroup& group) { return has_image_volume(run_.snapshot, *run_.job, group); };
    if (run_.fleet) {
      input.standing = [this](const JobAlloc& item) { return standing_of(item); };
      input.held_up = !turns_->paces() && run_.fleet->is_held_up(run_.job->version());
      const bool is_current = deployment && deployment->job_version() == run_.job->version();
      turns_->give_turns({.is_paused = is_current && (deployment->status() == "paused" || deployment->status() == "failed")});
    }
    ReconcileResult result = reconcile(input, run_.rng);
    if (turns_->paces()) keep_instances_whole(allocs, result);
    else hold_ordered_updates(input, result);
    if (run_.fleet) take_devices_back(allocs, result);
    end_hopeless_waits(input, result);
    together_.arrange(allocs, result);
    if (result.new_deployment) {
      deployment_id_ = told_deployment_ = result.deployment.id();
    } else if (deployment && run_.job != nullptr && deployment_active(*deployment) &&
               deployment->job_version() == run_.job->version() &&
               deployment->job_create_index() == run_.job->create_index()) {
      deployment_id_ = deployment->id();
    }
    // Whoever follows the evaluation goes on with the job's latest deployment, also one that has ended.
    if (told_deployment_.empty() && deployment && run_.job != nullptr && !input.batch) told_deployment_ = deployment->id();
    hold_unprepared(result);
    if (run_.fleet) give_orders(allocs, result);
    apply(result);
  }

 private:
  Standing standing_of(const JobAlloc& item) const {
    if (turns_->is_unjudged(item)) return Standing::kUnjudged;
    if (&turns_->target_of(item) != run_.job) return Standing::kLeftBehind;
    return turns_->is_on_broken_device(item) ? Standing::kBroken : Standing::kOrdinary;
  }

  bool is_on_open_node(const JobAlloc& item) const {
    const auto node = run_.snapshot.node(run_.view_of(*item.alloc).node_id());
    return node && node->placeable();
  }

  // Whether the allocation runs, or has failed and still holds its name.
  static bool holds_its_name(const JobAlloc& item) {
    const schema::Allocation& alloc = *item.alloc;
    return item.job != nullptr && !model::server_terminal(alloc) && alloc.next_allocation().empty() &&
           (!model::terminal(alloc) || alloc.client_status() == "failed");
  }

  static std::set<std::string> leaving_allocs(const ReconcileResult& result) {
    std::set<std::string> ids;
    for (const StopAsk& ask : result.stop) ids.insert(ask.alloc.alloc->id());
    for (const DestructiveAsk& ask : result.destructive) ids.insert(ask.stop.alloc.alloc->id());
    for (const PlacementAsk& ask : result.place) {
      if (ask.previous.alloc != nullptr) ids.insert(ask.previous.alloc->id());
    }
    return ids;
  }

  // The reconciler knows only the newest version's groups. An instance on another version keeps those of its own.
  void keep_instances_whole(const AllocSet& allocs, ReconcileResult& result) {
    const auto instance_of = [&](const std::string& name) { return model::instance_of_alloc(*run_.job, name); };
    std::map<uint64_t, const schema::Job*> versions;
    std::set<std::string> names;
    for (const JobAlloc& item : allocs) {
      if (!holds_its_name(item)) continue;
      names.insert(item.alloc->name());
      const schema::Job& target = turns_->target_of(item);
      if (&target != run_.job && is_on_open_node(item)) versions[instance_of(item.alloc->name())] = &target;
    }

    std::erase_if(result.stop, [&](const StopAsk& ask) {
      if (ask.reason.cause != schema::STOP_GROUP_REMOVED || !is_on_open_node(ask.alloc)) return false;
      const schema::TaskGroup* group = run_.group_of(turns_->target_of(ask.alloc), ask.alloc.alloc->task_group());
      return group != nullptr && !model::is_one_off(*group);
    });
    for (PlacementAsk& ask : result.place) {
      const auto version = versions.find(instance_of(ask.name));
      if (version != versions.end()) ask.old_job = version->second;
    }
    std::erase_if(result.place, [&](const PlacementAsk& ask) {
      return ask.old_job != nullptr && run_.group_of(*ask.old_job, ask.group) == nullptr;
    });

    for (const auto& [instance, version] : versions) {
      for (const schema::TaskGroup& group : version->task_groups()) {
        if (run_.group_of(*run_.job, group.name()) != nullptr || model::is_one_off(group)) continue;
        for (uint64_t i = instance; std::cmp_less(i, group.count()); i += model::instance_count(*run_.job)) {
          const std::string name = model::alloc_name(run_.job->id(), group.name(), i);
          if (!names.contains(name)) result.place.push_back({.group = group.name(), .name = name, .old_job = version});
        }
      }
    }
  }

  // Brings the allocations whose devices have failed on the newest version back to their targets, on the same nodes.
  void take_devices_back(const AllocSet& allocs, ReconcileResult& result) {
    const std::set<std::string> leaving = leaving_allocs(result);
    for (const JobAlloc& item : allocs) {
      const schema::Allocation& alloc = *item.alloc;
      const schema::Job& target = turns_->target_of(item);
      if (&target == run_.job || !holds_its_name(item) || leaving.contains(alloc.id()) || !is_on_open_node(item)) continue;
      if (item.job->version() == target.version() || turns_->holds(item)) continue;

      const bool has_group = run_.group_of(target, alloc.task_group()) != nullptr;
      if (!turns_->paces() && (!has_group || !turns_->goes_back(item))) continue;

      const bool has_failed = fleets::has_failed(run_.view_of(alloc));
      if (!has_group) {
        result.stop.push_back({item, has_failed ? model::kAllocGoesBack : model::kAllocOfRemovedGroup, {}, {}});
      } else if (!has_failed && model::update_kind(*item.job, target, alloc.task_group()) != model::UpdateKind::kDestructive) {
        result.in_place.push_back(item);
      } else {
        result.destructive.push_back({{item, has_failed ? model::kAllocGoesBack : model::kAllocUpdating, {}, {}},
                                      {.group = alloc.task_group(), .name = alloc.name(), .previous = item, .old_job = &target}});
      }
    }
  }

  // A second update of an allocation in the plan would undo the first.
  void give_orders(const AllocSet& allocs, ReconcileResult& result) {
    std::set<std::string> written = leaving_allocs(result);
    for (const JobAlloc& item : result.in_place) written.insert(item.alloc->id());

    for (const JobAlloc& item : allocs) {
      if (model::terminal(*item.alloc) || written.contains(item.alloc->id()) || !is_on_open_node(item)) continue;
      const bool is_written = turns_->holds(item) ? turns_->give_order(item)
                                                  : &turns_->target_of(item) != run_.job && withdraw_order(run_, item);
      if (is_written) written.insert(item.alloc->id());
    }
    std::erase_if(result.reconnect_updates, [&](const schema::Allocation& one) { return written.contains(one.id()); });
  }

  AllocSet handing_over(const AllocSet& allocs) {
    AllocSet found;
    if (run_.job == nullptr || run_.job->type() != "service") return found;
    for (const JobAlloc& item : allocs) {
      const schema::TaskGroup* group = run_.group_of(*run_.job, item.alloc->task_group());
      if (group == nullptr || !model::overlap_of(*run_.job, *group).is_placed_first) continue;
      if (hands_over(run_.snapshot, run_.view_of(*item.alloc))) found.push_back(item);
    }
    return found;
  }

  // With Docker's life cycle, a new version starts a group that has stayed failed, also if that group is unchanged.
  bool is_tried_again(const JobAlloc& item, const schema::TaskGroup& group) const {
    return item.alloc->client_status() == "failed" && model::has_docker_life_cycle(*run_.job) &&
           !model::reschedule_enabled(group.reschedule_policy()) &&
           model::spec_changed(model::as_deployed(*item.job), model::as_deployed(*run_.job));
  }

  // What the alloc needs to come under the new job, its node included.
  model::UpdateKind judge(const JobAlloc& item, const schema::TaskGroup& group) {
    const schema::Job& job = *run_.job;
    if (&turns_->target_of(item) != &job || turns_->holds(item)) return model::UpdateKind::kNone;
    if (item.job->job_modify_index() == job.job_modify_index() && item.job->create_index() == job.create_index() &&
        item.job->version() == job.version()) {
      return model::UpdateKind::kNone;
    }
    const auto known = kinds_.find({item.job, group.name()});
    const model::UpdateKind kind = known != kinds_.end()
                                       ? known->second
                                       : kinds_[{item.job, group.name()}] =
                                             model::update_kind(*item.job, job, group.name());
    if (kind == model::UpdateKind::kDestructive) return kind;
    if (is_tried_again(item, group)) return model::UpdateKind::kDestructive;
    if (model::terminal(*item.alloc)) return model::UpdateKind::kNone;
    // A new version reaches every alloc, even one of a group that did not change.
    const auto node = run_.snapshot.node(run_.view_of(*item.alloc).node_id());
    if (!node) return model::UpdateKind::kDestructive;
    if (!job_admits(job, node->datacenter(), node->pool())) return model::UpdateKind::kDestructive;
    const auto [ask, added] = asks_.try_emplace(group.name(), job, group);
    const Refusal refusal = check_node(run_.checker, ask->second, run_.cluster.node(node->ordinal()));
    return refusal.ok() ? model::UpdateKind::kInPlace : model::UpdateKind::kDestructive;
  }

  // Takes those updates out of `result` whose nodes are not ready for them.
  void hold_unprepared(ReconcileResult& result) {
    std::set<std::string> written;
    std::erase_if(result.destructive, [&](const DestructiveAsk& ask) {
      const JobAlloc& item = ask.stop.alloc;
      const bool is_decided = ask.place.old_job != nullptr || turns_->is_due(item);
      const UpdateTurn turn =
          is_decided ? UpdateTurn::kPrepared : update_turn(run_, item, *run_.job, *run_.group_of(*run_.job, ask.place.group));
      if (turn == UpdateTurn::kPrepared) prepared_.insert(item.alloc->id());
      if (needs_order(turn)) ask_to_prepare(run_, item, run_.job->version());
      if (needs_order(turn) || replaces_now(turn)) written.insert(item.alloc->id());
      return !replaces_now(turn);
    });
    if (result.reconnect_updates.empty()) return;

    // A second update of an allocation in the plan would undo the first.
    for (const JobAlloc& item : result.in_place) written.insert(item.alloc->id());
    std::erase_if(result.reconnect_updates, [&](const schema::Allocation& one) { return written.contains(one.id()); });
  }

  void apply(ReconcileResult& result) {
    for (const StopAsk& ask : result.stop) run_.stop(ask);
    for (const JobAlloc& item : result.in_place) update_in_place(item);
    for (schema::Allocation& update : result.disconnect_updates) keep_job(std::move(update));
    for (schema::Allocation& update : result.reconnect_updates) keep_job(std::move(update));
    remember_followups(result);
    for (const PlacementAsk& ask : result.place) ++queued_[ask.group];
    for (const DestructiveAsk& ask : result.destructive) ++queued_[ask.place.group];
    if (run_.job != nullptr) {
      for (const auto& group : run_.job->task_groups()) queued_.try_emplace(group.name(), 0);
    }
    for (const DestructiveAsk& ask : result.destructive) place_destructive(ask);
    if (run_.job == nullptr || model::instance_count(*run_.job) == 1) put_homes_first(result.place);
    for (const PlacementAsk& ask : result.place) {
      if (!place(ask)) place_as_it_was(ask);
    }
    move_as_ordered(result);
    for (const auto& [group, count] : queued_) (*run_.out.eval.mutable_queued_allocations())[group] = count;
    if (result.new_deployment) *run_.out.plan.mutable_deployment() = std::move(result.deployment);
    for (auto& update : result.deployment_updates) *run_.out.plan.add_deployment_updates() = std::move(update);
    run_.out.followups = std::move(result.followup_evals);
    run_.out.eval.set_deployment_id(told_deployment_);
    run_.annotate(result.desired);
    run_.finish();
  }

  // The job's other groups would take the room at a home otherwise.
  void put_homes_first(std::vector<PlacementAsk>& asks) const {
    if (asks.size() < 2 || run_.job == nullptr || run_.job->task_groups_size() < 2) return;

    std::set<std::string> with_home;
    for (const schema::Home& home : volumes::homes_of_job(run_.snapshot, run_.job->namespace_(), run_.job->id()))
      with_home.insert(home.task_group());
    std::ranges::stable_partition(asks, [&](const PlacementAsk& ask) { return with_home.contains(ask.group); });
  }

  void update_in_place(const JobAlloc& item) {
    schema::Allocation update = *item.alloc;
    update.set_eval_id(run_.eval.id());
    model::withdraw_order(update);
    update.set_modify_time(run_.options.now.unix_ns);
    if (const schema::Job& target = turns_->target_of(item); &target != run_.job) {
      *update.mutable_job() = target;
    } else if (update.deployment_id() != deployment_id_) {
      update.set_deployment_id(deployment_id_);
      // Its health has to be earned again.
      update.clear_deployment_status();
    }
    run_.plan.add(std::move(update));
  }

  // An update that is not about the job: the alloc stays with the version that it runs.
  void keep_job(schema::Allocation update) {
    const JobAlloc* item = run_.member(update.id());
    if (item != nullptr && item->job != nullptr) *update.mutable_job() = *item->job;
    update.set_modify_time(run_.options.now.unix_ns);
    run_.plan.add(std::move(update));
  }

  // But on one that is replaced in this plan: an update of it would take the stop back.
  void remember_followups(const ReconcileResult& result) {
    for (const auto& [alloc_id, eval_id] : result.followup_of) {
      const JobAlloc* item = run_.member(alloc_id);
      const bool replaced = std::ranges::any_of(
          result.destructive, [&](const DestructiveAsk& ask) { return ask.stop.alloc.alloc->id() == alloc_id; });
      if (item == nullptr || replaced) continue;
      schema::Allocation update = *item->alloc;
      update.set_followup_eval_id(eval_id);
      keep_job(std::move(update));
    }
  }

  GroupTable::Request request_of(const PlacementAsk& ask, const schema::TaskGroup& group) const {
    GroupTable::Request request;
    request.alloc_name = ask.name;
    request.preempt_below = run_.preempt_below();
    const schema::Allocation* previous = ask.previous.alloc;
    if (previous == nullptr) return request;
    if (ask.reschedule) {
      if (previous->client_status() == "failed") request.penalised.insert(previous->node_id());
      for (const auto& event : previous->reschedule_tracker().events()) request.penalised.insert(event.prev_node_id());
    }
    if (group.ephemeral_disk().sticky() || group.ephemeral_disk().migrate() || prepared_.contains(previous->id())) {
      const auto node = run_.snapshot.node(run_.view_of(*previous).node_id());
      if (node && node->placeable()) request.preferred = node->ordinal();
    }
    return request;
  }

  void note_failure(const std::string& group, const schema::AllocMetric& why) {
    if (run_.failed(group)) run_.coalesce(group);
    else run_.fail_group(group, why);
  }

  bool place(const PlacementAsk& ask, std::optional<uint32_t> target = {}) {
    if (full_.contains(ask.group) && last_below_floor(ask.name) == nullptr) {
      run_.coalesce(ask.group);
      return false;
    }
    const schema::Job& job = ask.old_job != nullptr ? *ask.old_job : *run_.job;
    const schema::TaskGroup& group = *run_.group_of(job, ask.group);
    HomeRule home = home_rule(run_.snapshot, run_.checker, job, group, ask.name);
    if (const auto no_room = together_.bind(ask.name, home)) {
      note_failure(ask.group, *no_room);
      return false;
    }

    run_.keep_tables_of(ask.group);
    GroupTable& table = run_.table(job, group);
    GroupTable::Request request = request_of(ask, group);
    if (const auto node = volumes::find_node(run_.snapshot, home.node_id)) request.preferred = node->ordinal();
    if (target) request.preferred = target;
    if (home.binding || !home.outdated.empty()) request.home = &home;

    auto chosen = table.select(request, run_.rng);
    if (!chosen && home.binding && job.type() == "service") chosen = make_room_at_home(run_, table, request);
    run_.out.scored += table.candidates().size();
    const auto over_quota = chosen ? run_.over_quota(*chosen) : std::nullopt;
    if (!chosen || over_quota) {
      if (run_.failed(ask.group)) run_.coalesce(ask.group);
      else run_.fail_group(ask.group, over_quota ? *over_quota : table.failure());
      if (request.home == nullptr) full_.insert(ask.group);
      return false;
    }
    schema::Allocation alloc;
    alloc.set_name(ask.name);
    if (ask.old_job != nullptr) {
      *alloc.mutable_job() = *ask.old_job;
    } else if (!deployment_id_.empty()) {
      alloc.set_deployment_id(deployment_id_);
      if (ask.canary) alloc.mutable_deployment_status()->set_canary(true);
    }
    if (ask.previous.alloc != nullptr) {
      const schema::Allocation& previous = *ask.previous.alloc;
      alloc.set_previous_allocation(previous.id());
      if (ask.reschedule) {
        *alloc.mutable_reschedule_tracker() =
            model::next_tracker(previous, group.reschedule_policy(), run_.options.now, ask.reschedule_delay);
      }
      if (ask.stop_previous) run_.plan.stop(previous, model::kAllocRescheduled, {}, {});
    }
    together_.hand_on_completion(group, alloc);
    run_.place(std::move(alloc), group, std::move(*chosen));
    --queued_[ask.group];
    return true;
  }

  // Returns the instance's newest allocation, if that is on a node below the floor.
  const JobAlloc* last_below_floor(const std::string& name) {
    if (!below_floor_) {
      below_floor_.emplace();
      for (const JobAlloc& item : allocs_) {
        const auto ordinal = run_.cluster.columns().ordinal(run_.view_of(*item.alloc).node_id());
        if (ordinal && run_.cluster.is_below_floor(*ordinal)) (*below_floor_)[item.alloc->name()] = &item;
        else below_floor_->erase(item.alloc->name());
      }
    }

    const auto found = below_floor_->find(name);
    return found == below_floor_->end() ? nullptr : found->second;
  }

  // The failure of the wanted version stays recorded, so that the evaluation waits for the node's upgrade.
  void place_as_it_was(PlacementAsk ask) {
    const JobAlloc* last = last_below_floor(ask.name);
    if (last == nullptr || ask.canary || !(ask.reschedule || was_interrupted(*last->alloc))) return;
    if (last->job->create_index() != run_.job->create_index()) return;
    const schema::Job& wanted = ask.old_job != nullptr ? *ask.old_job : *run_.job;
    if (model::update_kind(*last->job, wanted, ask.group) != model::UpdateKind::kDestructive) return;

    const uint32_t ordinal = *run_.cluster.columns().ordinal(run_.view_of(*last->alloc).node_id());
    ask.old_job = last->job;
    if (run_.table(*last->job, *run_.group_of(*last->job, ask.group)).knows(ordinal)) place(ask, ordinal);
  }

  void place_destructive(const DestructiveAsk& ask) {
    const schema::Allocation& old = *ask.stop.alloc.alloc;
    if (full_.contains(ask.place.group)) {
      run_.coalesce(ask.place.group);
      return;
    }
    const state::AllocView& view = run_.view_of(old);
    const auto ordinal = run_.cluster.columns().ordinal(view.node_id());
    const int64_t counted = view.terminal() ? 0 : 1;
    run_.stop(ask.stop);
    if (ordinal) run_.touch(*ordinal, old.task_group(), -counted);
    if (place(ask.place)) return;
    // No room for the new one: the old one goes on.
    run_.undo_stop(old);
    if (ordinal) run_.touch(*ordinal, old.task_group(), counted);
  }

  // Carries out a rebalance's orders. They were given for a job at rest, so any other change goes instead of them.
  void move_as_ordered(ReconcileResult& result) {
    if (run_.job == nullptr || !run_.plan.empty()) return;
    const auto orders = tables::kMoveOrders.find(run_.snapshot, state::job_key(run_.job->namespace_(), run_.job->id()));
    if (!orders) return;

    for (const schema::RebalanceMove& move : orders->moves()) {
      const auto target = volumes::find_node(run_.snapshot, move.to_node_id());
      const AllocSet moving = allocs_to_move(move);
      if (!target || moving.empty() || !stop_for_move(move, moving, *target)) continue;

      // The stops must not be committed if another plan has taken the room.
      run_.out.plan.set_all_at_once(true);
      for (const JobAlloc& item : moving) {
        const std::string& group = item.alloc->task_group();
        ++queued_[group];
        result.desired[group].set_migrate(result.desired[group].migrate() + 1);
        place({.group = group, .name = item.alloc->name(), .previous = item}, target->ordinal());
      }
    }
  }

  // Empty if the order is carried out or outdated.
  AllocSet allocs_to_move(const schema::RebalanceMove& move) const {
    if (move.job_modify_index() != run_.job->job_modify_index()) return {};

    AllocSet moving;
    for (const std::string& id : move.alloc_ids()) {
      const JobAlloc* item = run_.member(id);
      if (item == nullptr || model::terminal(*item->alloc) || run_.failed(item->alloc->task_group())) return {};
      moving.push_back(*item);
    }
    return moving;
  }

  // Stops the allocations only if their replacements fit on the target.
  bool stop_for_move(const schema::RebalanceMove& move, const AllocSet& moving, const state::NodeView& target) {
    const auto source = volumes::find_node(run_.snapshot, move.from_node_id());
    if (!source) return false;
    for (const JobAlloc& item : moving) {
      run_.stop({item, model::kAllocMigrating, {}, {}});
      run_.touch(source->ordinal(), item.alloc->task_group(), -1);
    }
    if (move.group().empty() ? together_.move_to(move.name(), target) : fits_on(move, target)) return true;

    for (const JobAlloc& item : std::views::reverse(moving)) {
      run_.undo_stop(*item.alloc);
      run_.touch(source->ordinal(), item.alloc->task_group(), 1);
    }
    return false;
  }

  bool fits_on(const schema::RebalanceMove& move, const state::NodeView& target) {
    GroupTable& table = run_.table(*run_.job, *run_.group_of(*run_.job, move.group()));
    const auto chosen = table.select_on(target.ordinal(), {.alloc_name = move.name()}, run_.rng);
    return chosen && !run_.over_quota(*chosen);
  }

  EvalRun& run_;
  const AllocSet allocs_ = run_.load_allocs();
  std::optional<std::map<std::string, const JobAlloc*>> below_floor_;  // by name; found at first use
  std::optional<DeviceTurns> turns_;
  Together together_{run_};
  std::string deployment_id_;    // of what is placed
  std::string told_deployment_;  // of the evaluation
  std::map<std::string, int64_t> queued_;
  std::set<std::string> prepared_;  // allocs whose nodes have downloaded the new version
  std::set<std::string> full_;  // groups of which no further instance fits; one that waits for its home holds up no other
  std::map<std::pair<const schema::Job*, std::string>, model::UpdateKind> kinds_;
  std::map<std::string, GroupAsk> asks_;
};

}  // namespace

void run_generic(EvalRun& run) {
  if (run.options.silent != nullptr) {
    for (const NodeId& id : *run.options.silent) {
      if (const auto ordinal = run.cluster.columns().ordinal(id)) run.cluster.silent.push_back(*ordinal);
    }
    std::ranges::sort(run.cluster.silent);
  }
  GenericRun run_once(run);
  run_once();
}

}  // namespace steppe::scheduler
