#include "agent/client/groups/docker_life_hook.h"

#include <algorithm>

#include "agent/client/alloc/alloc_job.h"
#include "agent/client/homes/start_gate.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/stopped_service.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/kept_layers.h"
#include "init/io/wait.h"

namespace steppe::client {
namespace {

constexpr uint64_t kMaxCrashes = 5;
constexpr Duration kSiblingStartTime = std::chrono::seconds(90);
constexpr Duration kDependentsPeriod = std::chrono::milliseconds(100), kStopMargin = std::chrono::seconds(5);

// The other groups' allocations of the same instance that have not finished.
std::vector<const AllocRunner*> siblings_of(const HomeNode& node, const schema::Allocation& alloc) {
  const uint64_t instance = model::instance_of_alloc(alloc.job(), alloc.name());
  std::vector<const AllocRunner*> siblings;
  for (const auto& [id, runner] : node.allocs) {
    const schema::Allocation& other = runner->alloc();
    if (other.job_id() != alloc.job_id() || other.namespace_() != alloc.namespace_() || runner->finished()) continue;
    if (other.task_group() != alloc.task_group() && model::instance_of_alloc(alloc.job(), other.name()) == instance)
      siblings.push_back(runner.get());
  }
  return siblings;
}

Duration time_to_stop(const schema::Job& job, const std::set<std::string>& groups) {
  constexpr Duration kMaxStep = std::chrono::hours(1);
  const auto bounded = [&](int64_t ns) { return std::min(Duration(ns), kMaxStep); };

  Duration sum{};
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (!groups.contains(group.name())) continue;

    sum += bounded(group.shutdown_delay()) + kStopMargin;
    for (const schema::Task& task : group.tasks()) sum += bounded(task.shutdown_delay()) + bounded(task.kill_timeout());
  }
  return sum;
}

bool has_running_task(const AllocRunner& runner) {
  return std::ranges::any_of(runner.tasks(), [](const auto& task) { return task->snapshot().state() == "running"; });
}

bool is_starting_up(const TaskRunner& task, MonoTime now) {
  if (task.begun().ns != 0) return now - task.begun() < kSiblingStartTime && task.snapshot().phase != TaskPhase::kDead;
  return task.snapshot().phase == TaskPhase::kPreparing && awaited_group(task.snapshot()).empty();
}

bool is_same_service(const schema::Allocation& left, const schema::Allocation& right) {
  return left.name() == right.name() && left.namespace_() == right.namespace_() &&
         left.job().create_index() == right.job().create_index();
}

// Returns the allocation that was stopped and is now started as this one, or null.
const AllocRunner* stopped_predecessor(const HomeNode& node, const schema::Allocation& alloc) {
  const AllocRunner* last = nullptr;
  for (const auto& [id, runner] : node.allocs) {
    const schema::Allocation& other = runner->alloc();
    if (!is_same_service(other, alloc) || other.create_index() >= alloc.create_index()) continue;
    if (last == nullptr || last->alloc().create_index() < other.create_index()) last = runner.get();
  }

  if (last == nullptr || !model::leaves_layers(last->alloc().job(), last->alloc())) return nullptr;
  const model::UpdateKind change = model::update_kind(last->alloc().job(), alloc.job(), alloc.task_group());
  return change == model::UpdateKind::kDestructive ? nullptr : last;
}

class DockerLifeHook final : public AllocHook {
 public:
  DockerLifeHook(std::string alloc_id, const HomeNode& node, std::stop_token stop)
      : alloc_id_(std::move(alloc_id)), node_(node), stop_(std::move(stop)) {}

  io::Task<Result<>> prepare(const AllocInput& input) override {
    const AllocRunner* stopped = stopped_predecessor(node_, *input.alloc);
    if (stopped == nullptr) co_return Result<>();

    const ClientContext& context = node_.context;
    const std::string from = stopped->alloc().id();
    while (context.unfinished(from)) STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop, kDependentsPeriod, stop_));
    co_return co_await io::run_blocking(
        context.loop, [&] { return drivers::hand_over_kept_layers(context.container_roots, from, alloc_id_); });
  }

  bool delays_stop(const AllocInput& input) const override {
    return model::others_wait_for(input.alloc->job(), input.alloc->task_group());
  }

  // Waits for the dependents that are being stopped, and at most for as long as they may take.
  io::Task<void> let_stop(const AllocInput& input, io::Deadline deadline) override {
    const schema::Allocation& alloc = *input.alloc;
    const std::set<std::string> dependents = model::dependents_of(alloc.job(), alloc.task_group());
    const auto is_in_the_way = [&](const AllocRunner* other) {
      return dependents.contains(other->alloc().task_group()) && (node_.context.machine_ends || other->stopping()) &&
             has_running_task(*other);
    };

    io::Loop& loop = node_.context.loop;
    const Duration spare = (deadline.at - loop.now()) - time_to_stop(alloc.job(), {alloc.task_group()});
    const MonoTime end = loop.now() + std::min(spare, time_to_stop(alloc.job(), dependents));
    while (loop.now() < end) {
      // The first pause lets the siblings get their own orders.
      const Result<> slept = co_await io::sleep_for(loop, kDependentsPeriod, deadline.stop);
      if (!slept.ok() || std::ranges::none_of(siblings_of(node_, alloc), is_in_the_way)) co_return;
    }
  }

  // Many programs exit until their database answers, so a sibling that is starting excuses them.
  bool has_restarted_too_often(const AllocInput& input, uint64_t restarts) const override {
    const schema::Allocation& alloc = *input.alloc;
    const schema::TaskGroup* group = group_of(alloc);
    if (restarts < kMaxCrashes || group == nullptr) return false;
    const auto restarts_for_ever = [](const schema::Task& task) { return task.restart_policy().mode() == "delay"; };
    if (group->restart_policy().mode() == "fail" && std::ranges::none_of(group->tasks(), restarts_for_ever))
      return false;

    const std::set<std::string> dependents = model::dependents_of(alloc.job(), alloc.task_group());
    const auto is_starting = [&](const auto& task) { return is_starting_up(*task, node_.context.loop.now()); };
    return std::ranges::none_of(siblings_of(node_, alloc), [&](const AllocRunner* other) {
      return !dependents.contains(other->alloc().task_group()) && std::ranges::any_of(other->tasks(), is_starting);
    });
  }

  // What stays is removed at the agent's next start.
  io::Task<void> discard() override {
    const ClientContext& context = node_.context;
    const Result<> removed = co_await io::run_blocking(
        context.loop, [&] { return drivers::remove_kept_layers(context.container_roots, alloc_id_); });
    if (!removed.ok()) context.logger.warn("a writable layer is not removed", {{"error", removed.error()}});
  }

 private:
  const std::string alloc_id_;
  const HomeNode& node_;
  const std::stop_token stop_;
};

}  // namespace

std::unique_ptr<AllocHook> make_docker_life_hook(const AllocHookContext& context, const AllocInput& input,
                                                 StartGate& gate) {
  if (!model::has_docker_life_cycle(input.alloc->job())) return nullptr;
  return std::make_unique<DockerLifeHook>(input.alloc->id(), gate.node(), context.scope.token());
}

bool holds_stopped_layers(const HomeNode& node, const schema::Allocation& alloc) {
  const auto has_followed = [&](const auto& entry) {
    const schema::Allocation& other = entry.second->alloc();
    return is_same_service(other, alloc) && other.create_index() > alloc.create_index() &&
           (entry.second->finished() || has_running_task(*entry.second));
  };
  return model::leaves_layers(alloc.job(), alloc) && std::ranges::none_of(node.allocs, has_followed);
}

}  // namespace steppe::client
