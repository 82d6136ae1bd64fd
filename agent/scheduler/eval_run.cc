#include "agent/scheduler/eval_run.h"

#include <algorithm>
#include <ranges>

#include "agent/model/alloc_status.h"
#include "agent/model/fit.h"
#include "agent/model/groups/together.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/alloc.pb.h"
#include "agent/scheduler/preemption.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/encoding/carried_scores.h"
#include "agent/state/row_facts.h"
#include "init/base/assert.h"

namespace steppe::scheduler {
namespace {

// FNV-1a over the evaluation's id, then the index: another snapshot draws other ids and another order of ties.
uint64_t seed_of(std::string_view eval_id, uint64_t index) {
  uint64_t hash = 14695981039346656037ULL;
  const auto mix = [&hash](uint8_t byte) { hash = (hash ^ byte) * 1099511628211ULL; };
  for (const char c : eval_id) mix(static_cast<uint8_t>(c));
  for (int i = 0; i < 8; ++i) mix(static_cast<uint8_t>(index >> (8 * i)));
  return hash;
}

// Whether all that the job has on the node stays there through a rollout's reboot.
bool only_reboots(const state::Snapshot& snapshot, const NodeId& node, const schema::Evaluation& eval) {
  const std::set<AllocId> staying = staying_on(snapshot, node);
  return !staying.empty() && std::ranges::all_of(snapshot.allocs_by_node(node), [&](const state::AllocView& alloc) {
    return alloc.client_terminal() || staying.contains(alloc.id()) || alloc.job_id() != eval.job_id() ||
           alloc.ns() != eval.namespace_();
  });
}

}  // namespace

EvalRun::EvalRun(const schema::Evaluation& of_eval, const schema::Job* of_job, const state::Snapshot& at,
                 NodeMemo& traits, model::ConstraintChecker& with, const Options& given)
    : eval(of_eval),
      job(of_job),
      snapshot(at),
      checker(with),
      options(given),
      seed(seed_of(of_eval.id(), at.index())),
      rng(seed),
      cluster(at, traits),
      proposed(cluster),
      plan(out.plan, given.now),
      rules(rules_of(of_job)),
      fleet(of_job == nullptr ? std::nullopt : fleets::Fleet::of(at, *of_job)) {
  out.plan.set_eval_id(eval.id());
  out.plan.set_priority(eval.priority());
  out.plan.set_snapshot_index(snapshot.index());
  if (job != nullptr) out.plan.set_all_at_once(job->all_at_once());
  out.eval = eval;
  out.eval.clear_failed_tg_allocs();
  out.eval.clear_queued_allocations();
  out.eval.clear_quota_limit_reached();
  out.eval.set_modify_time(options.now.unix_ns);
  out.eval.set_snapshot_index(snapshot.index());
}

PlacementRules EvalRun::rules_of(const schema::Job* of) const {
  PlacementRules out_rules{.file_holders = options.file_holders.get()};
  std::string algorithm = options.config.scheduler_algorithm();
  out_rules.memory_oversubscription = options.config.memory_oversubscription_enabled();
  if (of != nullptr && of->node_pool() != "all") {
    if (const auto pool = snapshot.node_pool(of->node_pool()); pool && pool->has_scheduler_configuration()) {
      const auto& own = pool->scheduler_configuration();
      if (!own.scheduler_algorithm().empty()) algorithm = own.scheduler_algorithm();
      if (own.has_memory_oversubscription_enabled()) {
        out_rules.memory_oversubscription = own.memory_oversubscription_enabled();
      }
    }
  }
  if (of != nullptr && model::stays_together(*of)) out_rules.memory_oversubscription = true;
  out_rules.algorithm = algorithm == "spread" ? Algorithm::kSpread : Algorithm::kBinpack;
  return out_rules;
}

AllocSet EvalRun::load_allocs() {
  AllocSet set;
  std::unordered_map<const void*, const schema::Job*> decoded;
  for (const state::AllocView& view :
       snapshot.allocs_by_job(eval.namespace_(), eval.job_id(), state::Incarnation::kAny)) {
    const state::JobSpecView spec = view.job();
    auto [it, added] = decoded.try_emplace(spec.identity(), nullptr);
    if (added) it->second = &jobs_.emplace_back(spec.decode());
    schema::Allocation& alloc = *google::protobuf::Arena::CreateMessage<schema::Allocation>(&decoded_allocs_);
    state::decode_with_carried_scores(view, alloc);
    if (!options.carry_scores && alloc.has_metrics()) state::expand_carried_scores(*alloc.mutable_metrics());
    views_.emplace(&alloc, view);
    const auto node = view.terminal() ? std::nullopt : snapshot.node(view.node_id());
    const bool absent = node && node->status() != state::NodeStatus::kReady;
    const bool edge = node && (absent || !alloc.alloc_states().empty()) && state::is_edge(*node);
    set.push_back({&alloc, it->second, edge, edge && absent});
    if (!node || absent) unsure_nodes_.insert(view.node_id());
  }
  sort_allocs(set);
  members_ = set;
  for (size_t i = 0; i < members_.size(); ++i) member_of_[members_[i].alloc->id()] = i;
  for (const JobAlloc& item : members_) by_group_[item.alloc->task_group()].known.push_back(item.alloc);
  members_loaded_ = true;
  return set;
}

const JobAlloc* EvalRun::member(const std::string& alloc_id) const {
  const auto it = member_of_.find(alloc_id);
  return it == member_of_.end() ? nullptr : &members_[it->second];
}

std::map<std::string, NodeFate> EvalRun::tainted_nodes() const {
  std::map<std::string, NodeFate> out_nodes;
  for (const NodeId& id : unsure_nodes_) {
    const auto node = snapshot.node(id);
    if (node && node->status() != state::NodeStatus::kReady && only_reboots(snapshot, node->id(), eval)) continue;
    if (!node || node->status() == state::NodeStatus::kDown) {
      out_nodes[id.text()] = NodeFate::kDown;
    } else if (node->status() == state::NodeStatus::kDisconnected) {
      out_nodes[id.text()] = NodeFate::kDisconnected;
    }
  }
  return out_nodes;
}

void EvalRun::mark_stopped_lost(const AllocSet& allocs, const std::map<std::string, NodeFate>& tainted) {
  for (const JobAlloc& item : allocs) {
    const auto fate = tainted.find(item.alloc->node_id());
    if (fate == tainted.end() || fate->second != NodeFate::kDown) continue;
    if (!model::server_terminal(*item.alloc) || model::client_terminal(*item.alloc)) continue;
    plan.stop(*item.alloc, model::kAllocLost, "lost", {});
  }
}

void EvalRun::stop(const StopAsk& ask) {
  plan.stop(*ask.alloc.alloc, ask.reason, ask.client_status, ask.followup_eval_id);
  const state::AllocView& view = view_of(*ask.alloc.alloc);
  if (quota_ && !view.terminal() && !proposed.stopped(view.id())) quota_->used.add(QuotaAmount::of(view.usage()), -1);
  proposed.stop(view);
}

void EvalRun::undo_stop(const schema::Allocation& alloc) {
  const state::AllocView& view = view_of(alloc);
  plan.undo_stop(alloc);
  proposed.undo_stop(view);
  if (quota_ && !view.terminal()) quota_->used.add(QuotaAmount::of(view.usage()));
}

std::optional<schema::AllocMetric> EvalRun::over_quota(const Chosen& chosen) {
  if (!quota_) return std::nullopt;
  const std::vector<std::string> exhausted = quota_->exhausted_by(QuotaAmount::of(chosen.resources));
  if (exhausted.empty()) return std::nullopt;
  schema::AllocMetric metric = chosen.metrics;
  state::expand_carried_scores(metric);
  metric.clear_score_meta_data();
  for (const std::string& dimension : exhausted) metric.add_quota_exhausted(dimension);
  out.eval.set_quota_limit_reached(quota_->name);
  return metric;
}

// Other groups matter only to constraints that keep the whole job's allocs apart.
std::vector<JobMember> EvalRun::members_for(const GroupAsk& ask) const {
  const bool job_wide = ask.distinct_hosts.job || std::ranges::any_of(ask.distinct_properties, [](const auto& one) { return one.job_wide; });
  const auto [first, last] = job_wide ? std::pair(by_group_.begin(), by_group_.end()) : by_group_.equal_range(ask.group->name());

  std::vector<JobMember> members;
  for (const auto& [name, group] : std::ranges::subrange(first, last)) {
    for (const schema::Allocation* alloc : group.known) {
      const state::AllocView& view = view_of(*alloc);
      if (view.terminal() || proposed.stopped(view.id())) continue;
      if (const auto ordinal = cluster.columns().ordinal(view.node_id())) members.push_back({*ordinal, name});
    }
    for (const uint32_t ordinal : group.placed_on) members.push_back({ordinal, name});
  }
  return members;
}

GroupTable& EvalRun::table(const schema::Job& of, const schema::TaskGroup& group) {
  const TableKey key{&of, group.name()};
  if (const auto known = table_of_.find(key); known != table_of_.end()) return *known->second;
  STEPPE_ASSERT(members_loaded_);
  const GroupAsk& ask = asks_.emplace_back(of, group);
  tables_.emplace_back(key, std::make_unique<GroupTable>(proposed, checker, ask, rules, members_for(ask), seed));
  table_of_.emplace(key, tables_.back().second.get());
  return *tables_.back().second;
}

const schema::TaskGroup* EvalRun::group_of(const schema::Job& of, std::string_view name) {
  return groups_of_.try_emplace(&of, of).first->second.find(name);
}

void EvalRun::keep_tables_of(std::string_view group) {
  while (!tables_.empty() && tables_.back().first.group != group) {
    dropped_.add(tables_.back().second->feasible(), cluster);
    table_of_.erase(tables_.back().first);
    tables_.pop_back();
    asks_.pop_back();
  }
}

void EvalRun::Eligibility::add(const Feasible& feasible, const Cluster& cluster) {
  escaped = escaped || feasible.escaped;
  for (const auto& [name, eligible] : feasible.class_eligible(cluster.columns())) {
    bool& known = classes[std::string(name)];
    known = known || eligible;
  }
}

void EvalRun::touch(uint32_t ordinal, std::string_view group, int64_t members) {
  for (auto& [key, table] : tables_) table->touch(ordinal, members, key.group == group ? members : 0);
}

schema::Allocation& EvalRun::place(schema::Allocation base, const schema::TaskGroup& group, Chosen chosen) {
  const auto node = snapshot.node(chosen.ordinal);
  STEPPE_ASSERT(node.has_value());
  base.set_id(Uuid::random(rng).text());
  base.set_namespace_(eval.namespace_());
  base.set_eval_id(eval.id());
  base.set_job_id(eval.job_id());
  base.set_task_group(group.name());
  base.set_node_id(node->id().text());
  base.set_node_name(std::string(node->name()));
  if (quota_) quota_->used.add(QuotaAmount::of(chosen.resources));
  *base.mutable_allocated_resources() = std::move(chosen.resources);
  *base.mutable_metrics() = std::move(chosen.metrics);
  if (!options.carry_scores) state::expand_carried_scores(*base.mutable_metrics());
  base.set_desired_status("run");
  const bool gets_verdict = fleet && group.update().max_parallel() > 0 && group.update().health_check() != "manual";
  if (gets_verdict && !cluster.is_below_floor(chosen.ordinal)) base.mutable_update_order()->set_judged_alone(true);
  base.set_client_status("pending");
  base.set_create_time(options.now.unix_ns);
  base.set_modify_time(options.now.unix_ns);
  for (const state::AllocView& victim : chosen.victims) {
    plan.preempt(victim.decode(state::WithJob::kNo), base.id());
    base.add_preempted_allocations(victim.id().text());
    proposed.stop(victim);
  }
  schema::Allocation& placed = plan.add(std::move(base));
  proposed.place(chosen.ordinal, placed, chosen.takes);
  by_group_[group.name()].placed_on.push_back(chosen.ordinal);
  touch(chosen.ordinal, group.name(), 1);
  return placed;
}

std::optional<int64_t> EvalRun::preempt_below() const {
  if (job == nullptr) return std::nullopt;
  const bool configured = options.config.has_preemption_config();
  const auto& config = options.config.preemption_config();
  const std::string& type = job->type();
  bool on = false;
  if (type == "system") on = !configured || config.system_scheduler_enabled();
  if (type == "sysbatch") on = config.sys_batch_scheduler_enabled();
  if (type == "batch") on = config.batch_scheduler_enabled();
  if (type == "service") on = config.service_scheduler_enabled();
  if (!on) return std::nullopt;
  return job->priority() - kPriorityDelta;
}

void EvalRun::fail_group(const std::string& group, const schema::AllocMetric& metric) {
  (*out.eval.mutable_failed_tg_allocs())[group] = metric;
}

void EvalRun::coalesce(const std::string& group) {
  auto& metric = (*out.eval.mutable_failed_tg_allocs())[group];
  metric.set_coalesced_failures(metric.coalesced_failures() + 1);
  if (const schema::TaskGroup* asked = job == nullptr ? nullptr : group_of(*job, group)) add_exhausted(*asked, &metric);
}

void EvalRun::fill_eligibility(schema::Evaluation& target) const {
  target.clear_class_eligibility();
  // System jobs wait for each node by its id: the classes in all of these would be the square of the cluster.
  if (eval.type() == "system" || eval.type() == "sysbatch") return;
  Eligibility all = dropped_;
  for (const auto& [key, table] : tables_) all.add(table->feasible(), cluster);
  target.set_escaped_computed_class(all.escaped);
  if (!all.escaped) target.mutable_class_eligibility()->insert(all.classes.begin(), all.classes.end());
}

void EvalRun::finish() {
  grow_device_grants(*this, members_);
  out.plan_empty = plan.empty();
  if (out.eval.failed_tg_allocs().empty()) {
    out.eval.set_status("complete");
    out.eval.set_status_description("");
    out.eval.clear_blocked_eval();
    return;
  }
  if (eval.status() == "blocked") {
    // The same evaluation goes on waiting, with what it learnt.
    fill_eligibility(out.eval);
    out.eval.set_status("blocked");
    out.eval.set_status_description("created to place remaining allocations");
    out.reblock = true;
    return;
  }
  out.eval.set_status("complete");
  out.eval.set_status_description("");
  auto& blocked = out.blocked.emplace();
  blocked.set_id(Uuid::random(rng).text());
  blocked.set_namespace_(eval.namespace_());
  blocked.set_priority(eval.priority());
  blocked.set_type(eval.type());
  blocked.set_triggered_by("queued-allocs");
  blocked.set_job_id(eval.job_id());
  blocked.set_job_modify_index(eval.job_modify_index());
  blocked.set_status("blocked");
  blocked.set_status_description("created to place remaining allocations");
  blocked.set_previous_eval(eval.id());
  blocked.set_snapshot_index(snapshot.index());
  blocked.set_create_time(options.now.unix_ns);
  blocked.set_modify_time(options.now.unix_ns);
  fill_eligibility(blocked);
  blocked.set_quota_limit_reached(out.eval.quota_limit_reached());
  *blocked.mutable_failed_tg_allocs() = out.eval.failed_tg_allocs();
  out.eval.set_blocked_eval(blocked.id());
}

void EvalRun::annotate(const std::map<std::string, schema::DesiredUpdates>& desired) {
  auto& annotations = *out.eval.mutable_plan_annotations();
  annotations.Clear();
  for (const auto& [group, updates] : desired) (*annotations.mutable_desired_tg_updates())[group] = updates;
  for (const auto& [node, list] : out.plan.node_preemptions()) {
    for (const auto& victim : list.items()) {
      auto& stub = *annotations.add_preempted_allocs();
      stub.set_id(victim.id());
      stub.set_name(victim.name());
      stub.set_namespace_(victim.namespace_());
      stub.set_node_id(victim.node_id());
      stub.set_job_id(victim.job_id());
      stub.set_task_group(victim.task_group());
    }
  }
  if (options.annotate || eval.annotate_plan()) *out.plan.mutable_annotations() = annotations;
}

}  // namespace steppe::scheduler
