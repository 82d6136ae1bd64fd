#include "agent/os/rollout/rehearsal.h"

#include <algorithm>
#include <set>

#include "agent/model/group_data.h"
#include "agent/model/groups/together.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/commands.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/scheduling/leaving_nodes.h"
#include "agent/server/scheduling/plan_applier.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/writer.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/sets/handover.h"
#include "init/io/wait.h"

namespace steppe::rollout {
namespace {

// This bounds the cost of each turn when many nodes drain at once. Further jobs of theirs are not counted.
constexpr size_t kEvalsForOtherDrains = 50;

// Returns whether the allocation would go to its standby copy. The fork keeps it where it is.
bool add_handover(const state::Snapshot& snapshot, const state::AllocView& alloc, schema::RolloutBatch& batch) {
  if (!scheduler::awaits_new_home(snapshot, alloc)) return false;
  const volumes::DataSet set = volumes::data_set(snapshot, alloc);
  if (!volumes::can_hand_over(snapshot, set)) return false;

  schema::RolloutMove& move = *batch.add_moves();
  move.set_namespace_(std::string(alloc.ns()));
  move.set_name(alloc.name());
  move.set_from(std::string(snapshot.node(alloc.node_id())->name()));
  move.set_to(set.standby.node_name());
  return true;
}

// The servers move and copy no data of a node below the floor, so an instance could leave it only without its data.
bool stays_with_its_data(const state::NodeView& node, const state::AllocView& alloc) {
  if (!state::is_below_floor(node)) return false;

  const schema::Job job = alloc.job().decode();
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return (model::stays_together(job) || group.name() == alloc.task_group()) && model::may_have_data(job, group);
  });
}

}  // namespace

Rehearsal::Rehearsal(io::Loop& loop, state::Store& origin, scheduler::Options options)
    : loop_(loop), options_(std::move(options)) {
  store_.install(origin.writer().fork());
}

Result<> Rehearsal::apply(uint32_t log_type, const google::protobuf::MessageLite& command) {
  const uint64_t index = store_.snapshot().index() + 1;
  STEPPE_TRY(const state::Outcome outcome, store_.apply(index, log_type, as_bytes(command.SerializeAsString())));
  if (outcome.refused) return *outcome.refused;
  return {};
}

io::Task<Result<>> Rehearsal::set_eligibility(const std::vector<NodeId>& nodes, std::string_view eligibility) {
  for (const NodeId& node : nodes) {
    schema::LogNodeEligibility command;
    command.set_node_id(node.text());
    command.set_eligibility(std::string(eligibility));
    STEPPE_CO_TRY_VOID(apply(schema::LOG_NODE_ELIGIBILITY, command));
    co_await io::yield(loop_);
  }
  co_return Result<>();
}

io::Task<Result<std::map<std::string, std::string>>> Rehearsal::evaluate(const JobName& job,
                                                                         const std::vector<NodeId>& leaving) {
  ++evals_;
  const state::Snapshot snapshot = store_.snapshot();
  schema::Evaluation eval;
  eval.set_id(Uuid::random(rng_).text());
  eval.set_namespace_(job.first);
  eval.set_job_id(job.second);
  eval.set_type(std::string(state::text(snapshot.job(job.first, job.second)->type())));
  eval.set_priority(snapshot.job(job.first, job.second)->priority());
  eval.set_triggered_by("node-drain");
  auto work = [&] { return server::schedule_to_stay(scheduler_, eval, snapshot, options_, &leaving); };
  const scheduler::Outcome outcome = co_await io::run_blocking(loop_, work);
  std::map<std::string, std::string> placed;
  schema::PlanResult result;
  *result.mutable_node_update() = outcome.plan.node_update();
  *result.mutable_node_allocation() = outcome.plan.node_allocation();
  *result.mutable_node_preemptions() = outcome.plan.node_preemptions();
  schema::LogAllocClientUpdate told;
  const auto tell = [&](const schema::Allocation& alloc, const std::string& node_id, const char* status) {
    schema::Allocation& update = *told.add_allocs();
    update.set_id(alloc.id());
    update.set_node_id(node_id);
    update.set_client_status(status);
  };
  for (auto& [node_id, list] : *result.mutable_node_allocation()) {
    for (schema::Allocation& alloc : *list.mutable_items()) {
      alloc.clear_deployment_id();
      tell(alloc, node_id, "running");
      if (!snapshot.alloc(AllocId::parse(alloc.id()).value_or(AllocId()))) placed[alloc.name()] = alloc.node_name();
    }
  }
  for (const auto* ended : {&result.node_update(), &result.node_preemptions()}) {
    for (const auto& [node_id, list] : *ended) {
      for (const schema::Allocation& alloc : list.items()) tell(alloc, node_id, "complete");
    }
  }
  for (const auto& [node_id, list] : result.node_preemptions()) {
    for (const schema::Allocation& alloc : list.items()) preempted_.push_back(alloc.id());
  }
  if (told.allocs().empty()) co_return placed;
  for (const schema::LogPlanApply& command :
       server::plan_commands(outcome.plan, result, {}, options_.now.unix_ns, server::kMaxCommand)) {
    STEPPE_CO_TRY_VOID(apply(schema::LOG_PLAN_APPLY, command));
  }
  STEPPE_CO_TRY_VOID(apply(schema::LOG_ALLOC_CLIENT_UPDATE, told));
  co_return placed;
}

io::Task<Result<bool>> Rehearsal::replace(const std::vector<NodeId>& nodes, const std::vector<NodeId>& leaving,
                                          size_t most_evals, schema::RolloutBatch& batch) {
  std::vector<NodeId> eligible;
  std::map<JobName, std::map<std::string, std::string>> moving;  // the nodes of allocs, by their names
  schema::LogAllocDesiredTransition marks;
  const state::Snapshot before = store_.snapshot();
  for (const NodeId& id : nodes) {
    const state::NodeView node = *before.node(id);
    if (node.eligible()) eligible.push_back(id);
    const std::set<AllocId> stays_already = node.draining() ? scheduler::staying_on(before, id) : std::set<AllocId>();
    for (const state::AllocView& alloc : before.allocs_by_node(id)) {
      const auto job = before.job(alloc.ns(), alloc.job_id());
      if (alloc.terminal() || !job || job->stop() || job->type() != state::JobType::kService) continue;
      if (!state::is_edge(node) && add_handover(before, alloc, batch)) continue;
      moving[JobName(alloc.ns(), alloc.job_id())][alloc.name()] = node.name();
      if (state::is_edge(node) || volumes::is_at_home(before, alloc) || stays_already.contains(alloc.id())) continue;
      if (stays_with_its_data(node, alloc)) continue;
      (*marks.mutable_transitions())[alloc.id().text()].set_migrate(true);
    }
  }
  if (moving.empty()) {
    batch.set_scheduled(true);
    co_return true;
  }
  STEPPE_CO_TRY_VOID(co_await set_eligibility(eligible, "ineligible"));
  if (!marks.transitions().empty()) STEPPE_CO_TRY_VOID(apply(schema::LOG_ALLOC_DESIRED_TRANSITION, marks));
  std::vector<JobName> homeless;
  for (const auto& [job, allocs] : moving) {
    if (evals_ >= most_evals) co_return false;
    STEPPE_CO_TRY(auto placed, co_await evaluate(job, leaving));
    for (const auto& [name, from] : allocs) {
      schema::RolloutMove& move = *batch.add_moves();
      move.set_namespace_(job.first);
      move.set_name(name);
      move.set_from(from);
      move.set_to(placed[name]);
      if (move.to().empty() && !std::ranges::contains(homeless, job)) homeless.push_back(job);
    }
  }
  STEPPE_CO_TRY_VOID(co_await set_eligibility(eligible, "eligible"));
  for (const JobName& job : homeless) STEPPE_CO_TRY_VOID(co_await evaluate(job, leaving));
  batch.set_scheduled(true);
  co_return true;
}

io::Task<Result<std::vector<AllocId>>> Rehearsal::staying(NodeId node) {
  std::vector<NodeId> draining;
  store_.snapshot().each_node({}, state::Order::kForward, [&](const state::NodeView& other) {
    if (other.draining() && other.id() != node) draining.push_back(other.id());
    return true;
  });
  return staying_after(node, std::move(draining));
}

io::Task<Result<std::vector<AllocId>>> Rehearsal::staying_without_other_turns(NodeId node, std::string rollout_id) {
  const state::Snapshot before = store_.snapshot();
  std::vector<NodeId> away;
  before.each_node({}, state::Order::kForward, [&](const state::NodeView& other) {
    if (!other.eligible() && !other.draining() && server::holding_rollout(before, other.id()) == rollout_id)
      away.push_back(other.id());
    return true;
  });

  for (const NodeId& id : away) {
    schema::LogNodeStatus command;
    command.set_node_id(id.text());
    command.set_status("ready");
    if (before.node(id)->status() != state::NodeStatus::kReady)
      STEPPE_CO_TRY_VOID(apply(schema::LOG_NODE_STATUS, command));
  }
  STEPPE_CO_TRY_VOID(co_await set_eligibility(away, "eligible"));
  co_return co_await staying_after(node, {});
}

io::Task<Result<std::vector<AllocId>>> Rehearsal::staying_after(NodeId node, std::vector<NodeId> draining) {
  const state::Snapshot before = store_.snapshot();
  std::vector<AllocId> staying;
  if (!before.node(node)) co_return staying;

  const std::vector<state::AllocView> here = before.allocs_by_node(node);
  const auto is_service = [](const state::AllocView& alloc) {
    return !alloc.terminal() && alloc.job().type() == state::JobType::kService;
  };
  schema::RolloutBatch own;
  if (std::ranges::any_of(here, is_service)) {
    const std::vector<NodeId> just_this{node}, none;
    schema::RolloutBatch others;
    STEPPE_CO_TRY_VOID(co_await set_eligibility(just_this, "ineligible"));
    STEPPE_CO_TRY_VOID(co_await replace(draining, none, kEvalsForOtherDrains, others));
    STEPPE_CO_TRY_VOID(co_await replace(just_this, none, SIZE_MAX, own));
  }

  std::set<std::pair<std::string_view, std::string>> unmoved;
  for (const schema::RolloutMove& move : own.moves()) {
    if (move.to().empty()) unmoved.emplace(move.namespace_(), move.name());
  }
  for (const state::AllocView& alloc : here) {
    const bool stays = alloc.job().type() == state::JobType::kSystem || unmoved.contains({alloc.ns(), alloc.name()});
    if (!stays || alloc.terminal()) continue;

    staying.push_back(alloc.id());
    left_unplaced_ = left_unplaced_ || (is_service(alloc) && !volumes::is_at_home(before, alloc));
  }
  co_return staying;
}

}  // namespace steppe::rollout
