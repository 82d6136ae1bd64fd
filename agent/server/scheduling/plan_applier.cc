#include "agent/server/scheduling/plan_applier.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <format>

#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/scheduler/plan_check.h"
#include "agent/server/core/off_loop.h"
#include "agent/state/job_key.h"

namespace steppe::server {

using endpoint::Failure;
using endpoint::Outcome;
using telemetry::Metric;
using Reply = Outcome<std::unique_ptr<schema::PlanResult>>;

namespace {

constexpr Bytes kMaxPlanCommand = Bytes::mib(3);
// A job with more groups is not repeated in its plan's commands, which can then be small.
constexpr int kMostGroupsInCommand = 100;
constexpr Bytes kCommandWithoutJob = Bytes::kib(512);

std::set<std::string> touched_nodes(const schema::Plan& plan) {
  std::set<std::string> nodes;
  for (const auto* lists : {&plan.node_update(), &plan.node_allocation(), &plan.node_preemptions()}) {
    for (const auto& [node, allocs] : *lists) nodes.insert(node);
  }
  return nodes;
}

// Protobuf maps have no order: what goes into the log must have one.
template <class Map>
std::vector<const schema::AllocationList*> by_node(const Map& lists) {
  std::map<std::string_view, const schema::AllocationList*> sorted;
  for (const auto& [node, allocs] : lists) sorted.emplace(node, &allocs);
  std::vector<const schema::AllocationList*> out;
  for (const auto& [node, allocs] : sorted) out.push_back(allocs);
  return out;
}

// The jobs whose allocs were evicted get an evaluation each: they have lost a part of what they need. By alloc.
std::map<std::string, schema::Evaluation> preemption_evals(Core& core, const state::Snapshot& snapshot, const schema::PlanResult& result) {
  std::map<std::string, schema::Evaluation> of_jobs, of_victims;
  for (const schema::AllocationList* list : by_node(result.node_preemptions())) {
    for (const schema::Allocation& alloc : list->items()) {
      const auto id = AllocId::parse(alloc.id());
      const auto view = id.ok() ? snapshot.alloc(*id) : std::nullopt;
      if (!view) continue;
      const auto [of_job, first] = of_jobs.try_emplace(state::job_key(view->ns(), view->job_id()));
      const state::JobSpecView job = view->job();
      if (first) of_job->second = new_eval(core, job.ns(), job.id(), state::text(job.type()), job.priority(), "preemption");
      of_victims.emplace(alloc.id(), of_job->second);
    }
  }
  return of_victims;
}

}  // namespace

namespace {

schema::PlanResult take_whole(schema::Plan& plan) {
  schema::PlanResult result;
  result.mutable_node_allocation()->swap(*plan.mutable_node_allocation());
  result.mutable_node_update()->swap(*plan.mutable_node_update());
  result.mutable_node_preemptions()->swap(*plan.mutable_node_preemptions());
  *result.mutable_deployment_updates() = plan.deployment_updates();
  if (plan.has_deployment()) *result.mutable_deployment() = plan.deployment();
  return result;
}

schema::Plan naming_its_job(const schema::Plan& plan) {
  schema::Plan brief;
  brief.set_eval_id(plan.eval_id());
  schema::Job& job = *brief.mutable_job();
  job.set_namespace_(plan.job().namespace_());
  job.set_id(plan.job().id());
  job.set_version(plan.job().version());
  job.set_create_index(plan.job().create_index());
  job.set_job_modify_index(plan.job().job_modify_index());
  return brief;
}

std::string encode_placed(const schema::Plan& plan, const schema::Allocation& alloc) {
  if (!alloc.has_job() || !plan.has_job() || alloc.job().version() != plan.job().version()) return alloc.SerializeAsString();

  schema::Allocation without_job = alloc;
  without_job.clear_job();
  return without_job.SerializeAsString();
}

// On the wire this is the same as a copy of the message, which would cost several times as much to make and to free.
void add_encoded(int field, std::string bytes, schema::LogPlanApply& command) {
  *schema::LogPlanApply::GetReflection()->MutableUnknownFields(&command)->AddLengthDelimited(field) = std::move(bytes);
}

// Fills commands one after the other.
class CommandList {
 public:
  CommandList(const schema::Plan& plan, int64_t unix_ns, Bytes most) : plan_(plan), unix_ns_(unix_ns), most_(most) { begin(); }

  // The command that takes something of this size next.
  schema::LogPlanApply& room_for(size_t bytes) {
    if (size_ > base_ && size_ + bytes > most_.count) begin();
    size_ += bytes + 8;
    return commands_.back();
  }
  // An evaluation that the last command needs, once.
  void add_eval(const schema::Evaluation& eval) {
    if (!evals_.insert(eval.id()).second) return;
    size_ += eval.ByteSizeLong() + 8;
    *commands_.back().add_preemption_evals() = eval;
  }
  std::vector<schema::LogPlanApply> take() { return std::move(commands_); }

 private:
  void begin() {
    schema::LogPlanApply& command = commands_.emplace_back();
    if (plan_.has_job()) add_encoded(schema::LogPlanApply::kJobFieldNumber, job_, command);
    command.set_eval_id(plan_.eval_id());
    command.set_unix_ns(unix_ns_);
    base_ = size_ = command.ByteSizeLong();
    evals_.clear();
  }

  const schema::Plan& plan_;
  const std::string job_ = plan_.job().SerializeAsString();
  int64_t unix_ns_;
  Bytes most_;
  size_t base_ = 0;
  size_t size_ = 0;
  std::set<std::string> evals_;  // of the last command
  std::vector<schema::LogPlanApply> commands_;
};

}  // namespace

std::vector<schema::LogPlanApply> plan_commands(const schema::Plan& plan, const schema::PlanResult& result, const std::map<std::string, schema::Evaluation>& of_victims,
                                                int64_t unix_ns, Bytes most) {
  CommandList commands(plan, unix_ns, most);
  if (result.has_deployment()) *commands.room_for(result.deployment().ByteSizeLong()).mutable_deployment() = result.deployment();
  for (const schema::DeploymentStatusUpdate& update : result.deployment_updates()) *commands.room_for(update.ByteSizeLong()).add_deployment_updates() = update;
  for (const schema::AllocationList* list : by_node(result.node_update())) {
    for (schema::Allocation alloc : list->items()) {
      alloc.clear_job();
      *commands.room_for(alloc.ByteSizeLong()).add_allocs_stopped() = std::move(alloc);
    }
  }
  for (const schema::AllocationList* list : by_node(result.node_preemptions())) {
    for (const schema::Allocation& alloc : list->items()) {
      schema::Allocation* out = commands.room_for(256).add_allocs_preempted();
      out->set_id(alloc.id());
      out->set_preempted_by_allocation(alloc.preempted_by_allocation());
      out->set_desired_description(alloc.desired_description());
      if (const auto eval = of_victims.find(alloc.id()); eval != of_victims.end()) commands.add_eval(eval->second);
    }
  }
  for (const schema::AllocationList* list : by_node(result.node_allocation())) {
    for (const schema::Allocation& alloc : list->items()) {
      std::string bytes = encode_placed(plan, alloc);
      schema::LogPlanApply& command = commands.room_for(bytes.size());
      add_encoded(schema::LogPlanApply::kAllocsUpdatedFieldNumber, std::move(bytes), command);
    }
  }
  return commands.take();
}

size_t bytes_of_plan(const schema::Plan& plan) {
  constexpr size_t kAlloc = 1024, kGroup = 256;
  size_t bytes = kGroup * static_cast<size_t>(plan.job().task_groups_size());
  for (const auto& [node, allocs] : plan.node_allocation()) bytes += kAlloc * static_cast<size_t>(allocs.items_size());
  return bytes;
}

bool PlanApplier::may_go(const Turn& turn, const std::set<std::string>& nodes) const {
  if (waiting_.empty() || *waiting_.begin() < turn) return false;
  return std::ranges::none_of(nodes, [&](const std::string& node) { return busy_nodes_.contains(node); });
}

void PlanApplier::leave(const std::set<std::string>& nodes) {
  for (const std::string& node : nodes) {
    const auto at = busy_nodes_.find(node);
    if (--at->second == 0) busy_nodes_.erase(at);
  }
  changed_.pulse();
}

io::Task<Reply> PlanApplier::submit(schema::Plan& plan, io::Deadline deadline) {
  const auto id = EvalId::parse(plan.eval_id());
  const auto token = Uuid::parse(plan.eval_token());
  if (!id.ok() || !token.ok()) co_return Failure(Error(Code::kInvalid, "plan without evaluation or token"));
  if (!core_.leader) co_return endpoint::no_cluster_leader();
  if (waiting_.size() >= core_.settings.max_plans) {
    core_.metrics.count(Metric::kPlanRefused);
    co_return endpoint::too_many("too many plans wait");
  }
  if (Result<> held = core_.broker.pause_nack(*id, *token); !held.ok()) {
    core_.metrics.count(Metric::kPlanRefused);
    co_return std::move(held).error();
  }
  const Turn turn{plan.priority(), next_ticket_++};
  waiting_.insert(turn);
  Reply reply = co_await apply(plan, turn, std::move(deadline));
  waiting_.erase(turn);
  changed_.pulse();
  // Fails only when leadership went meanwhile, and all deliveries with it.
  static_cast<void>(core_.broker.resume_nack(*id, *token, core_.loop.now()));
  co_return reply;
}

io::Task<Reply> PlanApplier::apply(schema::Plan& plan, Turn turn, io::Deadline deadline) {
  const std::set<std::string> nodes = touched_nodes(plan);
  const size_t bytes = bytes_of_plan(plan);
  const MonoTime began = core_.loop.now();
  while (!may_go(turn, nodes)) STEPPE_CO_TRY_VOID(co_await changed_.wait(deadline));
  if (!core_.leader) co_return endpoint::no_cluster_leader();
  const MonoTime checking = core_.loop.now();
  core_.metrics.sample(Metric::kPlanWait, checking - began);
  auto result = std::make_unique<schema::PlanResult>();
  std::map<std::string, schema::Evaluation> of_victims;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    *result = scheduler::plan_fits(snapshot, plan) ? take_whole(plan) : scheduler::evaluate_plan(snapshot, plan);
    of_victims = preemption_evals(core_, snapshot, *result);
  }
  core_.metrics.sample(Metric::kPlanEvaluate, core_.loop.now() - checking);
  if (result->rejected_nodes_size() > 0) {
    core_.metrics.count(Metric::kPlanNodeRejected, static_cast<uint64_t>(result->rejected_nodes_size()));
    core_.log.debug("plan cut: part of it does not fit any more", {{"eval", plan.eval_id()}, {"nodes", result->rejected_nodes_size()}});
  }
  const bool nothing = result->node_update().empty() && result->node_allocation().empty() && result->node_preemptions().empty() &&
                       !result->has_deployment() && result->deployment_updates().empty();
  if (nothing) co_return result;
  // From here on the next plan may be checked, unless it wants one of these nodes.
  waiting_.erase(turn);
  for (const std::string& node : nodes) ++busy_nodes_[node];
  changed_.pulse();
  const MonoTime proposing = core_.loop.now();
  const bool by_name = plan.job().task_groups_size() > kMostGroupsInCommand && core_.store.snapshot().cluster_version() >= state::kDenseLogVersion;
  auto build = [&, now = core_.loop.wall().unix_ns] {
    if (by_name) return plan_commands(naming_its_job(plan), *result, of_victims, now, kCommandWithoutJob);
    return plan_commands(plan, *result, of_victims, now, kMaxPlanCommand);
  };
  std::vector<schema::LogPlanApply> commands = co_await run_by_size(core_, bytes, build);
  Outcome<state::Outcome> done;
  for (const schema::LogPlanApply& command : commands) {
    // The check holds for this term only.
    if (core_.leader) done = co_await core_.commands.propose(schema::LOG_PLAN_APPLY, command);
    else done = endpoint::no_cluster_leader();
    if (!done.ok()) break;
  }
  leave(nodes);
  co_await free_by_size(core_, bytes, std::move(commands));
  if (!done.ok()) co_return std::move(done).error();
  core_.metrics.sample(Metric::kPlanApply, core_.loop.now() - proposing);
  result->set_alloc_index(done->index);
  if (result->refresh_index() != 0) result->set_refresh_index(std::max(result->refresh_index(), done->index));
  co_return result;
}

}  // namespace steppe::server
