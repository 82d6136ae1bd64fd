#include "agent/scheduler/together.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/stopped_service.h"
#include "agent/model/groups/together.h"
#include "agent/scheduler/shared_networks.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/together_homes.h"

namespace steppe::scheduler {
namespace {

void add_whole_ports(const std::string& prefix, const google::protobuf::RepeatedPtrField<schema::Port>& ports,
                     google::protobuf::RepeatedPtrField<schema::Port>& into) {
  for (schema::Port port : ports) {
    port.set_label(prefix + port.label());
    *into.Add() = std::move(port);
  }
}

// Prestart and poststop tasks count as if they ran all the time.
void add_to_whole(const schema::Job& job, const schema::TaskGroup& group, const std::string& prefix,
                  schema::TaskGroup& whole) {
  for (schema::Task task : group.tasks()) {
    task.set_name(prefix + task.name());
    task.clear_lifecycle();
    task.clear_constraints();
    *whole.add_tasks() = std::move(task);
  }
  for (const auto& [name, volume] : group.volumes()) (*whole.mutable_volumes())[prefix + name] = volume;
  whole.mutable_ephemeral_disk()->set_size_mb(whole.ephemeral_disk().size_mb() + group.ephemeral_disk().size_mb());
  if (group.networks().empty()) return;

  schema::NetworkResource& network = whole.networks().empty() ? *whole.add_networks() : *whole.mutable_networks(0);
  if (network.mode() != "bridge") network.set_mode(group.networks(0).mode());
  const schema::NetworkResource asked = model::network_on_node(job, group).value_or(group.networks(0));
  add_whole_ports(prefix, asked.reserved_ports(), *network.mutable_reserved_ports());
  add_whole_ports(prefix, asked.dynamic_ports(), *network.mutable_dynamic_ports());
}

// A `distinct_property` limits allocations. For the whole, it limits instances with `allocs` of them each.
void add_whole_limit(const schema::Constraint& constraint, uint64_t allocs, schema::TaskGroup& whole) {
  if (constraint.operand() != model::kDistinctProperty) return;

  const uint64_t limit = model::distinct_property_limit(constraint.r_target()).value_or(1);
  schema::Constraint& added = *whole.add_constraints();
  added = constraint;
  if (allocs > 1) added.set_r_target(std::to_string(std::max<uint64_t>(limit / allocs, 1)));
}

// While two rules bind to different nodes, as in the middle of a move, no node will do.
void join_rule(const HomeRule& rule, HomeRule& all) {
  all.outdated.insert(all.outdated.end(), rule.outdated.begin(), rule.outdated.end());
  if (rule.binding && all.binding && rule.node_id != all.node_id) all.node_id.clear();
  else if (!all.binding && (rule.binding || all.node_id.empty())) all.node_id = rule.node_id;
  all.binding = all.binding || rule.binding;
}

// The data decides between nodes, and then the number of allocations.
std::string node_of_most(const AllocSet& members, const HomeRule& data) {
  std::map<std::string, int> counts;
  for (const JobAlloc& item : members) ++counts[item.alloc->node_id()];

  const auto rank = [&](const auto& entry) { return std::pair(entry.first == data.node_id, entry.second); };
  return std::ranges::max_element(counts, {}, rank)->first;
}

bool is_on_several_nodes(const AllocSet& members) {
  return std::ranges::any_of(
      members, [&](const JobAlloc& item) { return item.alloc->node_id() != members.front().alloc->node_id(); });
}

}  // namespace

schema::TaskGroup whole_instance(const schema::Job& job) {
  schema::TaskGroup whole;
  whole.set_name(std::string("\0together", 9));
  whole.set_count(static_cast<int64_t>(model::instance_count(job)));
  uint64_t allocs = 0;
  for (const schema::TaskGroup& group : job.task_groups()) {
    const uint64_t count = model::count_per_instance(job, group);
    allocs += count;
    whole.mutable_affinities()->MergeFrom(group.affinities());
    whole.mutable_spreads()->MergeFrom(group.spreads());
    for (const schema::Constraint& one : group.constraints()) {
      if (one.operand() == model::kDistinctHosts) *whole.add_constraints() = one;
      add_whole_limit(one, count, whole);
    }

    for (uint64_t i = 0; i < count; ++i)
      add_to_whole(job, group, count == 1 ? group.name() + "." : std::format("{}[{}].", group.name(), i), whole);
  }

  for (const schema::Constraint& one : job.constraints()) add_whole_limit(one, allocs, whole);
  return whole;
}

Together::Together(EvalRun& run)
    : run_(run), active_(!model::job_stopped(run.job) && model::stays_together(*run.job)) {}

const schema::TaskGroup& Together::whole() {
  if (!whole_) whole_ = whole_instance(*run_.job);
  return *whole_;
}

Together::Instance& Together::instance_of(std::string_view alloc_name) {
  return instances_[model::instance_of_alloc(*run_.job, alloc_name)];
}

const HomeRule& Together::data_rule(uint64_t index) {
  std::optional<HomeRule>& all = instances_[index].data;
  if (all) return *all;

  all.emplace().for_others = true;
  const schema::Job& job = *run_.job;
  for (const schema::TaskGroup& group : job.task_groups()) {
    // The data of a stopped service still binds the others.
    const int64_t count = model::is_stopped(group) ? 1 : group.count();
    for (uint64_t i = index; std::cmp_less(i, count); i += model::instance_count(job))
      join_rule(home_rule(run_.snapshot, run_.checker, job, group, model::alloc_name(job.id(), group.name(), i)), *all);
  }
  return *all;
}

void Together::find_members(const AllocSet& allocs, const ReconcileResult& result) {
  std::set<const schema::Allocation*> leaving;
  for (const StopAsk& ask : result.stop) leaving.insert(ask.alloc.alloc);
  for (const DestructiveAsk& ask : result.destructive) {
    Instance& instance = instance_of(ask.place.name);
    instance.asks = true;
    // A device goes back in its place, also if all its groups have failed.
    if (ask.place.old_job != nullptr) instance.preferred = ask.stop.alloc.alloc->node_id();
  }

  for (const PlacementAsk& ask : result.place) {
    Instance& instance = instance_of(ask.name);
    instance.asks = true;
    const schema::Allocation* previous = ask.previous.alloc;
    if (previous == nullptr) continue;

    const auto node = volumes::find_node(run_.snapshot, previous->node_id());
    const bool drained = previous->desired_transition().migrate() && node && node->draining();
    instance.torn = instance.torn || drained || (!model::terminal(*previous) && !leaving.contains(previous));
    leaving.insert(previous);
  }

  // A project that was stopped as a whole starts where its writable layers are.
  std::map<uint64_t, const JobAlloc*> newest;
  for (const JobAlloc& item : allocs) {
    const JobAlloc*& known = newest[model::instance_of_alloc(*run_.job, item.alloc->name())];
    if (known == nullptr || known->alloc->create_index() < item.alloc->create_index()) known = &item;
  }
  for (auto& [index, instance] : instances_) {
    const JobAlloc* last = newest[index];
    if (instance.preferred.empty() && last != nullptr && model::leaves_layers(*run_.job, *last->alloc))
      instance.preferred = last->alloc->node_id();
  }

  for (const JobAlloc& item : allocs) {
    if (!model::terminal(*item.alloc) && !leaving.contains(item.alloc) && item.alloc->next_allocation().empty())
      instance_of(item.alloc->name()).members.push_back(item);
  }
}

std::optional<Chosen> Together::choose(uint64_t index, schema::AllocMetric& failure) {
  run_.keep_tables_of("");
  GroupTable& table = run_.table(*run_.job, whole());
  for (const auto& [other, instance] : instances_) {
    const auto node = other == index ? std::nullopt : volumes::find_node(run_.snapshot, instance.node_id);
    // The table has counted its allocations as members of the job.
    if (node) table.touch(node->ordinal(), 0, 1);
  }

  const Instance& instance = instances_[index];
  HomeRule rule = data_rule(index);
  if (!network_node_.empty() && rule.allows(network_node_)) {
    rule.node_id = network_node_;
    rule.binding = true;
  }
  if (!instance.avoided.empty()) rule.outdated.push_back(instance.avoided);
  const std::string name = model::alloc_name(run_.job->id(), "", index);
  GroupTable::Request request{.alloc_name = name, .home = &rule, .preempt_below = run_.preempt_below()};
  if (const auto node = volumes::find_node(run_.snapshot, rule.node_id.empty() ? instance.preferred : rule.node_id))
    request.preferred = node->ordinal();

  std::optional<Chosen> chosen = table.select(request, run_.rng);
  if (!chosen) failure = table.failure();
  return chosen;
}

bool Together::follows_network(uint64_t index) {
  const std::string& node_id = instances_[index].node_id;
  if (network_node_.empty() || network_node_ == node_id || !data_rule(index).allows(network_node_)) return false;

  const auto node = volumes::find_node(run_.snapshot, node_id);
  schema::AllocMetric unused;
  return node && node->status() == state::NodeStatus::kReady && choose(index, unused).has_value();
}

bool Together::must_leave(uint64_t index, const std::string& node_id) {
  Instance& instance = instances_[index];
  const HomeRule& data = data_rule(index);
  const bool data_is_elsewhere = !data.allows(node_id) && (!data.binding || !data.node_id.empty());
  if (instance.torn || data_is_elsewhere) return true;

  // A silent node keeps what the job's `disconnect` blocks do not replace.
  const auto node = volumes::find_node(run_.snapshot, node_id);
  if (!node || node->status() != state::NodeStatus::kReady || data.binding) return false;

  const GroupAsk ask(*run_.job, whole());
  const bool suits = job_admits(*run_.job, node->datacenter(), node->pool()) &&
                     check_node(run_.checker, ask, run_.cluster.node(node->ordinal())).ok();
  if (suits && node->placeable()) return false;

  instance.avoided = node_id;
  schema::AllocMetric unused;
  return choose(index, unused).has_value();
}

// A canary stays one. An allocation that waits for the promotion of canaries keeps its version.
void Together::take_along(const JobAlloc& item, ReconcileResult& result) {
  const schema::Allocation& alloc = *item.alloc;
  const auto has_it = [&](const schema::Allocation& update) { return update.id() == alloc.id(); };
  std::erase_if(result.in_place, [&](const JobAlloc& other) { return other.alloc == &alloc; });
  std::erase_if(result.disconnect_updates, has_it);
  std::erase_if(result.reconnect_updates, has_it);
  result.followup_of.erase(alloc.id());
  const bool is_updated =
      std::erase_if(result.destructive, [&](const DestructiveAsk& ask) { return ask.stop.alloc.alloc == &alloc; }) > 0;
  result.stop.push_back({item, is_updated ? model::kAllocUpdating : model::kAllocMigrating, {}, {}});

  PlacementAsk ask{.group = alloc.task_group(),
                   .name = alloc.name(),
                   .previous = item,
                   .canary = alloc.deployment_status().canary()};
  const schema::TaskGroup* group = run_.group_of(*run_.job, ask.group);
  if (group == nullptr) return;

  const bool is_older =
      item.job != nullptr && item.job->version() < run_.job->version() && model::stays_together(*item.job);
  if (is_older && !is_updated && group->update().canary() > 0) ask.old_job = item.job;
  result.place.push_back(std::move(ask));

  schema::DesiredUpdates& desired = result.desired[alloc.task_group()];
  if (!is_updated) desired.set_migrate(desired.migrate() + 1);
}

void Together::arrange(const AllocSet& allocs, ReconcileResult& result) {
  if (!active_) return;
  allocs_ = allocs;
  network_node_ = node_of_networks(run_.snapshot, *run_.job);
  find_members(allocs, result);

  for (auto& [index, instance] : instances_) {
    if (instance.members.empty()) continue;
    const bool is_split = is_on_several_nodes(instance.members);
    instance.node_id =
        is_split ? node_of_most(instance.members, data_rule(index)) : instance.members.front().alloc->node_id();
  }

  for (auto& [index, instance] : instances_) {
    if (instance.members.empty()) continue;
    if (follows_network(index) || (instance.asks && must_leave(index, instance.node_id))) instance.node_id.clear();

    for (const JobAlloc& item : instance.members) {
      if (item.alloc->node_id() != instance.node_id) take_along(item, result);
    }
  }

  // An instance takes its room before the next one chooses a node.
  std::ranges::stable_sort(result.place, {},
                           [&](const PlacementAsk& ask) { return model::instance_of_alloc(*run_.job, ask.name); });
  for (const PlacementAsk& ask : result.place) {
    const schema::TaskGroup* group = run_.group_of(*run_.job, ask.group);
    if (ask.previous.alloc != nullptr && group != nullptr && model::has_sticky_disk(*group))
      instance_of(ask.name).preferred = ask.previous.alloc->node_id();
  }
}

std::optional<schema::AllocMetric> Together::bind(std::string_view alloc_name, HomeRule& rule) {
  if (!active_) return std::nullopt;

  const uint64_t index = model::instance_of_alloc(*run_.job, alloc_name);
  Instance& instance = instances_[index];
  const HomeRule& data = data_rule(index);
  if (instance.node_id.empty() && !data.binding && !instance.failure) {
    schema::AllocMetric failure;
    if (const std::optional<Chosen> chosen = choose(index, failure))
      instance.node_id = run_.cluster.columns().id(chosen->ordinal).text();
    else instance.failure = std::move(failure);
  }
  if (instance.failure) return instance.failure;

  const std::string& node_id = data.binding ? data.node_id : instance.node_id;
  rule.for_others = !rule.binding || rule.node_id != node_id;
  rule.node_id = node_id;
  rule.binding = true;
  return std::nullopt;
}

bool Together::move_to(std::string_view alloc_name, const state::NodeView& node) {
  Instance& instance = instance_of(alloc_name);
  instance.preferred = node.id().text();

  schema::AllocMetric unused;
  const std::optional<Chosen> chosen = choose(model::instance_of_alloc(*run_.job, alloc_name), unused);
  if (!chosen || chosen->ordinal != node.ordinal() || !chosen->victims.empty() || run_.over_quota(*chosen))
    return false;

  instance.node_id = instance.preferred;
  return true;
}

// A copy that a failover or a restore has filled may be from before the completion.
void Together::hand_on_completion(const schema::TaskGroup& group, schema::Allocation& alloc) const {
  if (!active_) return;
  const bool is_once = model::runs_once(*run_.job, group);
  if (!is_once && !model::may_complete(*run_.job, group)) return;

  const std::vector<schema::Home> homes =
      volumes::homes_kept_together(run_.snapshot, run_.job->namespace_(), run_.job->id());
  const auto has_moved = [&](const schema::Home& home) {
    const schema::HomeCopy* copy = volumes::home_copy(run_.snapshot, home);
    return copy != nullptr && !copy->moved_from().empty() && !copy->restored() && !copy->emptied();
  };
  if (homes.empty() || !std::ranges::all_of(homes, has_moved)) return;

  const JobAlloc* last = nullptr;
  for (const JobAlloc& item : allocs_) {
    if (item.alloc->name() == alloc.name() &&
        (last == nullptr || item.alloc->create_index() > last->alloc->create_index()))
      last = &item;
  }
  if (last == nullptr || last->job->version() != run_.job->version() ||
      last->job->create_index() != run_.job->create_index())
    return;
  if (!is_once && (!model::has_completed_unasked(*last->alloc) || last->alloc->node_id() == alloc.node_id())) return;
  if (last->alloc->deployment_status().healthy() && model::ran_successfully(*last->alloc))
    *alloc.mutable_task_states() = last->alloc->task_states();
}

std::optional<schema::AllocMetric> Together::refusal_on(uint32_t ordinal) {
  if (!active_) return std::nullopt;
  const auto [known, is_new] = refusals_.try_emplace(ordinal);
  if (!is_new) return known->second;

  const NodeId node_id = run_.cluster.columns().id(ordinal);
  const auto is_own = [&](const state::AllocView& alloc) {
    return !alloc.terminal() && alloc.job_id() == run_.job->id() && alloc.ns() == run_.job->namespace_();
  };
  if (std::ranges::any_of(run_.snapshot.allocs_by_node(node_id), is_own)) return std::nullopt;

  GroupTable& table = run_.table(*run_.job, whole());
  const std::string name = model::alloc_name(run_.job->id(), "", 0);
  if (!table.select_on(ordinal, {.alloc_name = name, .preempt_below = run_.preempt_below()}, run_.rng))
    known->second = table.failure();
  return known->second;
}

}  // namespace steppe::scheduler
