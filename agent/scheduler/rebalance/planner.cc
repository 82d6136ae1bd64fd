#include "agent/scheduler/rebalance/planner.h"

#include <algorithm>
#include <deque>
#include <set>
#include <tuple>

#include "agent/model/groups/together.h"
#include "agent/scheduler/rebalance/instances.h"
#include "agent/scheduler/rebalance/layout.h"
#include "agent/scheduler/together.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::rebalance {
namespace {

using scheduler::GroupAsk;
using scheduler::GroupTable;

// An instance, on the node where the plan has it so far.
struct PlannedInstance {
  Instance instance;
  uint32_t node = 0;
  const schema::Allocation* placed = nullptr;  // what it holds there, once it has moved
  scheduler::Cluster::Room takes = {};
};

struct PlannedGroup {
  std::string name;  // as in RebalanceMove
  schema::TaskGroup spec;
  std::vector<PlannedInstance> instances = {};
  bool may_improve = false;
};

struct PlannedJob {
  schema::Job spec;
  std::vector<PlannedGroup> groups = {};
  std::set<NodeId> failed_on = {};
  std::string why_it_stays = {};
};

class MovePlanner {
 public:
  MovePlanner(const state::Snapshot& snapshot, std::span<const NodeId> unheard, schema::Rebalance& out)
      : snapshot_(snapshot), out_(out) {
    snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
      if (state::is_edge(node) || std::ranges::contains(unheard, node.id())) cluster_.silent.push_back(node.ordinal());
      return true;
    });
    std::ranges::sort(cluster_.silent);

    snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
      if (job.type() == state::JobType::kService && !job.stop()) add_job(job);
      return true;
    });
  }

  // A move may free the room that an instance of an earlier job has lacked, so passes repeat.
  void run() {
    for (int before = -1; before != out_.moves_size() && !out_.truncated();) {
      before = out_.moves_size();
      out_.clear_stays();
      for (PlannedJob& job : jobs_) {
        for (PlannedGroup& group : job.groups) {
          if (group.may_improve && !out_.truncated()) improve(job, group);
        }
      }
    }
  }

 private:
  struct Pass {
    const PlannedJob& job;
    const PlannedGroup& group;
    GroupTable& table;
    Layout layout;
  };
  struct Target {
    scheduler::Chosen chosen;
    std::string_view reason;
  };

  // Drivers and devices are left out, since they may be unhealthy for a moment.
  bool meets_constraints(const GroupAsk& ask, uint32_t ordinal) {
    const schema::Node& node = cluster_.node(ordinal);
    const auto holds = [&](const schema::Constraint* constraint) { return checker_.check(*constraint, node); };
    return scheduler::job_admits(*ask.job, node.datacenter(), node.node_pool()) &&
           std::ranges::all_of(ask.constraints, holds);
  }

  // Most groups need no table of all nodes.
  bool may_improve(const schema::Job& job, const PlannedGroup& group) {
    const GroupAsk ask(job, group.spec);
    const bool has_wishes =
        !ask.spreads.empty() || !ask.affinities.empty() || !ask.distinct_properties.empty() || ask.distinct_hosts.job;
    std::set<uint32_t> nodes;
    return std::ranges::any_of(group.instances, [&](const PlannedInstance& one) {
      return has_wishes || !nodes.insert(one.node).second || !meets_constraints(ask, one.node);
    });
  }

  void add_job(const state::JobView& view) {
    PlannedJob job{view.decode()};
    if (model::stays_together(job.spec)) {
      job.groups.push_back({"", scheduler::whole_instance(job.spec)});
    } else {
      for (const schema::TaskGroup& group : job.spec.task_groups()) job.groups.push_back({group.name(), group});
    }

    for (PlannedGroup& group : job.groups) {
      for (Instance& instance : live_instances(snapshot_, job.spec, group.name)) {
        if (const auto node = cluster_.columns().ordinal(instance.node_id()))
          group.instances.push_back({std::move(instance), *node});
      }
      group.may_improve = may_improve(job.spec, group);
    }
    if (std::ranges::none_of(job.groups, &PlannedGroup::may_improve)) return;

    for (const auto& alloc : snapshot_.allocs_by_job(view.ns(), view.id(), state::Incarnation::kCurrent)) {
      const bool has_failed = alloc.client_status() == state::ClientStatus::kFailed || !alloc.healthy().value_or(true);
      if (has_failed && alloc.job().version() == view.version()) job.failed_on.insert(alloc.node_id());
    }
    job.why_it_stays = why_job_stays(snapshot_, job.spec);
    jobs_.push_back(std::move(job));
  }

  void improve(const PlannedJob& job, PlannedGroup& group) {
    std::vector<scheduler::JobMember> members;
    for (const PlannedGroup& each : job.groups) {
      for (const PlannedInstance& one : each.instances) members.push_back({one.node, each.spec.name()});
    }
    std::vector<uint32_t> occupied;
    std::vector<PlannedInstance*> untried;
    for (PlannedInstance& one : group.instances) {
      occupied.push_back(one.node);
      untried.push_back(&one);
    }

    const GroupAsk ask(job.spec, group.spec);
    GroupTable table(proposed_, checker_, ask, {}, members, /*seed=*/1);
    Pass pass{job, group, table, Layout(cluster_, table, occupied)};
    for (const uint32_t node : occupied) pass.layout.add(node, 1);

    // The worst placed go first, which saves moves.
    std::set<uint32_t> unfit(occupied.begin(), occupied.end());
    std::erase_if(unfit, [&](uint32_t node) { return meets_constraints(ask, node); });
    const auto urgency = [&](const PlannedInstance* one) {
      return std::pair(unfit.contains(one->node), pass.layout.cost_on(one->node));
    };
    while (!untried.empty() && !out_.truncated()) {
      const auto worst = std::ranges::max_element(untried, {}, urgency);
      PlannedInstance& one = **worst;
      untried.erase(worst);

      count(pass, one.node, -1);
      consider(pass, one);
      count(pass, one.node, 1);
    }
  }

  static void count(Pass& pass, uint32_t node, int64_t instances) {
    pass.layout.add(node, instances);
    pass.table.touch(node, instances, instances);
  }

  // Requires that the instance is not counted.
  void consider(Pass& pass, PlannedInstance& one) {
    const bool is_misplaced = !meets_constraints(pass.table.ask(), one.node) || !pass.table.is_distinct_on(one.node);
    const std::optional<Cost> to_beat = is_misplaced ? std::nullopt : std::optional(pass.layout.cost_on(one.node));
    std::optional<Target> target = best_target(pass, one, to_beat);
    if (!target && to_beat) return explain_avoided_node(pass, one, *to_beat);

    std::string why = why_stays(pass, one.instance);
    if (why.empty() && !target) why = "it breaks a constraint there, but no other node can take it";

    if (!why.empty()) add_stay(pass, one, why);
    else if (out_.moves_size() == kMaxMoves) out_.set_truncated(true);
    else add_move(pass, one, *std::move(target));
  }

  void explain_avoided_node(const Pass& pass, const PlannedInstance& one, const Cost& to_beat) {
    if (pass.job.failed_on.empty()) return;

    for (const uint32_t node : pass.table.feasible().nodes) {
      const bool is_better = !gain_of(to_beat, pass.layout.cost_on(node)).empty();
      if (is_better && pass.job.failed_on.contains(cluster_.columns().id(node)))
        return add_stay(pass, one, "this version of its job has failed on " + cluster_.node(node).name());
    }
  }

  std::string why_stays(const Pass& pass, const Instance& instance) const {
    if (std::string why = why_instance_stays(snapshot_, pass.job.spec, instance); !why.empty()) return why;
    if (!pass.job.why_it_stays.empty()) return pass.job.why_it_stays;
    if (std::ssize(pass.group.instances) < pass.group.spec.count()) return "other instances of it are missing";
    if (is_only_instance(pass.job.spec, instance) && !out_.allow_downtime())
      return "it is the only instance, and moves only with -allow-downtime";
    return "";
  }

  // Of equally good nodes, the one with the most free memory wins.
  std::optional<Target> best_target(Pass& pass, const PlannedInstance& one, const std::optional<Cost>& to_beat) {
    std::vector<std::tuple<Cost, int64_t, uint32_t>> better;
    for (const uint32_t node : pass.table.feasible().nodes) {
      const Cost cost = pass.layout.cost_on(node);
      if (node == one.node || (to_beat && gain_of(*to_beat, cost).empty())) continue;
      if (pass.job.failed_on.contains(cluster_.columns().id(node))) continue;
      better.emplace_back(cost, proposed_.used(node).memory - cluster_.capacity(node).memory, node);
    }
    std::ranges::sort(better);

    for (const auto& [cost, fullness, node] : better) {
      if (auto chosen = pass.table.select_on(node, {.alloc_name = one.instance.name}, rng_))
        return Target{*std::move(chosen), to_beat ? gain_of(*to_beat, cost) : "constraint"};
    }
    return std::nullopt;
  }

  void add_stay(const Pass& pass, const PlannedInstance& one, const std::string& why) {
    if (out_.stays_size() == kMaxStays) return;

    schema::RebalanceStay& stay = *out_.add_stays();
    stay.set_namespace_(pass.job.spec.namespace_());
    stay.set_name(one.instance.name);
    stay.set_node(cluster_.node(one.node).name());
    stay.set_reason(why);
  }

  void add_move(Pass& pass, PlannedInstance& one, Target target) {
    const schema::Node &from = cluster_.node(one.node), &to = cluster_.node(target.chosen.ordinal);
    schema::RebalanceMove& move = *out_.add_moves();
    move.set_namespace_(pass.job.spec.namespace_());
    move.set_job_id(pass.job.spec.id());
    move.set_job_modify_index(pass.job.spec.job_modify_index());
    move.set_group(pass.group.name);
    move.set_name(one.instance.name);
    move.set_from(from.name());
    move.set_from_node_id(from.id());
    move.set_to(to.name());
    move.set_to_node_id(to.id());
    move.set_reason(std::string(target.reason));
    move.set_downtime(is_only_instance(pass.job.spec, one.instance));
    move.set_state("pending");

    for (const state::AllocView& alloc : one.instance.allocs) proposed_.stop(alloc);
    if (one.placed != nullptr) proposed_.undo_place(one.node, *one.placed, one.takes);
    pass.table.touch(one.node, 0, 0);

    schema::Allocation& placed = placed_.emplace_back();
    *placed.mutable_allocated_resources() = std::move(target.chosen.resources);
    one.node = target.chosen.ordinal;
    one.placed = &placed;
    one.takes = target.chosen.takes;
    proposed_.place(one.node, placed, one.takes);
  }

  const state::Snapshot& snapshot_;
  schema::Rebalance& out_;
  model::ConstraintChecker checker_;
  scheduler::NodeMemo memo_;
  scheduler::Cluster cluster_{snapshot_, memo_};
  std::deque<schema::Allocation> placed_;
  scheduler::Proposed proposed_{cluster_};
  SeededRng rng_{1};
  std::vector<PlannedJob> jobs_;
};

}  // namespace

void plan_moves(const state::Snapshot& snapshot, std::span<const NodeId> unheard, schema::Rebalance& rebalance) {
  rebalance.clear_moves();
  rebalance.clear_truncated();
  MovePlanner(snapshot, unheard, rebalance).run();
}

}  // namespace steppe::rebalance
