#include "agent/client/groups/order_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/homes/start_gate.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/groups/together.h"
#include "agent/schema/homes.pb.h"

namespace steppe::client {
namespace {

using model::GroupDependency;
using model::GroupProgress;

bool has_failed_task(const AllocRunner& runner) {
  return std::ranges::any_of(runner.tasks(), [](const auto& task) { return task->snapshot().failed; });
}

GroupProgress::Stage stage_of(const AllocRunner& runner) {
  using enum GroupProgress::Stage;
  if (runner.recovering() || runner.held() || runner.tasks().empty() || has_failed_task(runner)) return kPending;
  if (runner.rests() || (runner.finished() && runner.desired_to_run())) return kCompleted;
  if (runner.stopping()) return kPending;

  for (const schema::Task& task : group_of(runner.alloc())->tasks()) {
    const TaskRunner* running = runner.task(task.name());
    const bool is_main = task.lifecycle().hook().empty();
    if (running != nullptr && running->snapshot().phase == TaskPhase::kDead &&
        model::may_complete(runner.alloc().job(), task))
      continue;
    if (is_main && (running == nullptr || running->snapshot().phase != TaskPhase::kRunning)) return kPending;
  }
  return runner.checks_pass() ? kHealthy : kStarted;
}

// Under Docker, a container that has exited still counts as started, and not as healthy.
GroupProgress::Stage docker_stage_of(const AllocRunner& runner) {
  using enum GroupProgress::Stage;
  const GroupProgress::Stage stage = stage_of(runner);
  if (stage == kCompleted && !model::runs_once(runner.alloc().job(), *group_of(runner.alloc()))) return kStarted;
  if (stage != kPending || runner.recovering() || runner.held() || runner.tasks().empty()) return stage;

  const auto has_started = [](const auto& task) { return task->started_in_this_boot(); };
  return std::ranges::all_of(runner.tasks(), has_started) ? kStarted : kPending;
}

// Whether no allocation of the group is going to run on this node.
bool has_ended_here(const HomeNode& node, const schema::Allocation& own, const std::string& group) {
  return std::ranges::none_of(node.allocs, [&](const auto& entry) {
    const schema::Allocation& other = entry.second->alloc();
    return other.job_id() == own.job_id() && other.namespace_() == own.namespace_() && other.task_group() == group &&
           !entry.second->finished() && !entry.second->rests();
  });
}

std::vector<GroupProgress> progress_beside(const HomeNode& node, const schema::Allocation& own) {
  const schema::Job& job = own.job();
  std::vector<GroupProgress> found;
  for (const auto& [id, runner] : node.allocs) {
    const schema::Allocation& other = runner->alloc();
    if (other.job_id() != own.job_id() || other.namespace_() != own.namespace_() || group_of(other) == nullptr)
      continue;
    if (other.job().create_index() != job.create_index()) continue;
    if (model::instance_of_alloc(job, other.name()) != model::instance_of_alloc(job, own.name())) continue;

    const bool failed = has_failed_task(*runner) || !runner->healthy().value_or(true);
    const bool outdated = other.job().version() < job.version();
    if (!runner->desired_to_run() && (!failed || outdated)) continue;

    const auto stage = model::has_docker_life_cycle(job) ? docker_stage_of(*runner) : stage_of(*runner);
    found.push_back({other.task_group(), stage, failed, outdated});
  }
  return found;
}

class OrderHook final : public TaskHook {
 public:
  OrderHook(const TaskHookContext& context, std::string alloc_id, StartGate& gate)
      : context_(context), alloc_id_(std::move(alloc_id)), gate_(gate) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    if (passed_) co_return HookOutput();

    const bool has_run = input.started_at.unix_ns != 0;
    const StartGate::Look look = [&] { return awaited(has_run, stop); };
    STEPPE_CO_TRY_VOID(
        co_await gate_.until_free(alloc_id_, look, std::bind_front(&OrderHook::show_wait, this, kWaitsForGroup), stop));

    if (input.task->lifecycle().hook().empty()) {
      const StartGate::Look at_sidecars = [this] { return awaited_sidecar(); };
      STEPPE_CO_TRY_VOID(co_await gate_.until_free(
          alloc_id_, at_sidecars, std::bind_front(&OrderHook::show_wait, this, model::kHeldBackFor), stop));
    }
    passed_ = true;
    co_return HookOutput();
  }

  io::Task<HookEnv> recover(const TaskInput&) override {
    passed_ = true;
    co_return HookEnv();
  }

 private:
  void show_wait(const char* detail, const std::string& waiting_for) {
    TaskEvent event = setup_message("Waiting for " + waiting_for);
    event.details[model::kHeldBackFor] = waiting_for;
    event.details[detail] = waiting_for;
    context_.task.emit_event(std::move(event));
  }

  // After a reboot, a task that has run waits only for the groups on its own node.
  std::string awaited_here(bool has_run) const {
    const schema::Allocation& alloc = gate_.node().allocs.at(alloc_id_)->alloc();
    const schema::TaskGroup* group = group_of(alloc);
    if (group == nullptr) return "";

    const std::vector<GroupProgress> beside = progress_beside(gate_.node(), alloc);
    std::vector<GroupDependency> dependencies =
        has_run ? model::dependencies_after_reboot(alloc.job(), *group) : model::dependencies_of(*group);
    std::erase_if(dependencies, [&](const GroupDependency& one) {
      if (has_run && model::has_docker_life_cycle(alloc.job())) return has_ended_here(gate_.node(), alloc, one.group);

      const bool is_here =
          model::stays_together(alloc.job()) || std::ranges::contains(beside, one.group, &GroupProgress::group);
      return has_run && !is_here;
    });
    return model::unmet_dependency(alloc.job(), dependencies, beside);
  }

  io::Task<Result<std::string>> awaited(bool has_run, std::stop_token stop) {
    const HomeNode& node = gate_.node();
    std::string waiting_for = awaited_here(has_run);
    const bool decides = has_run || model::stays_together(node.allocs.at(alloc_id_)->alloc().job());
    if (waiting_for.empty() || decides) co_return waiting_for;

    schema::StartOrderRequest request;
    request.set_alloc_id(alloc_id_);
    request.set_waiting_for(std::exchange(servers_answer_, ""));
    const Duration limit = request.waiting_for().empty() ? HomeNode::kCallLimit : HomeNode::kWatchLimit;
    schema::StartOrderReply reply;
    const Result<> asked = co_await node.ask(std::move(request), reply, limit, std::move(stop));
    if (!asked.ok()) co_return std::format("{}, of which no server can tell", waiting_for);

    servers_answer_ = reply.waiting_for();
    co_return servers_answer_;
  }

  // Once a main task runs, the sidecars have been healthy, and that task's own checks must hold up no other.
  io::Task<Result<std::string>> awaited_sidecar() const {
    const AllocRunner& own = *gate_.node().allocs.at(alloc_id_);
    const schema::TaskGroup* group = group_of(own.alloc());
    if (group == nullptr) co_return std::string();

    const auto runs = [&](const schema::Task& task) {
      const TaskRunner* runner = own.task(task.name());
      return runner != nullptr && runner->snapshot().phase == TaskPhase::kRunning;
    };
    const auto is_running_main = [&](const schema::Task& task) {
      return task.lifecycle().hook().empty() && runs(task);
    };
    if (std::ranges::any_of(group->tasks(), is_running_main)) co_return std::string();

    for (const schema::Task& task : group->tasks()) {
      if (model::is_awaited(task) && !(runs(task) && own.checks_pass()))
        co_return std::format("task {} to be healthy", task.name());
    }
    co_return std::string();
  }

  const TaskHookContext context_;
  const std::string alloc_id_;
  StartGate& gate_;
  std::string servers_answer_;
  bool passed_ = false;  // A restart of the task does not wait again.
};

}  // namespace

std::unique_ptr<TaskHook> make_order_hook(const TaskHookContext& context, const TaskInput& input, StartGate& gate) {
  const schema::TaskGroup* group = group_of(*input.alloc);
  if (group == nullptr || input.task->lifecycle().hook() == "poststop") return nullptr;
  if (model::dependencies_of(*group).empty() && std::ranges::none_of(group->tasks(), model::is_awaited)) return nullptr;
  return std::make_unique<OrderHook>(context, input.alloc->id(), gate);
}

}  // namespace steppe::client
