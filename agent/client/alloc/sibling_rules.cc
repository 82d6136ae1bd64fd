#include "agent/client/alloc/sibling_rules.h"

#include <algorithm>

#include "agent/client/alloc/alloc_job.h"
#include "agent/client/alloc/alloc_runner.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/together.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/io/wait.h"

namespace steppe::client {
namespace {

constexpr uint64_t kMaxCrashes = 5;
constexpr Duration kSiblingStartTime = std::chrono::seconds(90);
constexpr Duration kDependentsPeriod = std::chrono::milliseconds(100), kStopMargin = std::chrono::seconds(5);

std::vector<const AllocRunner*> siblings_of(const ClientContext& context, const schema::Allocation& alloc) {
  if (!context.allocs_of_job) return {};

  const uint64_t instance = model::instance_of_alloc(alloc.job(), alloc.name());
  std::vector<const AllocRunner*> siblings = context.allocs_of_job(alloc.namespace_(), alloc.job_id());
  std::erase_if(siblings, [&](const AllocRunner* other) {
    return other->finished() || other->alloc().task_group() == alloc.task_group() ||
           model::instance_of_alloc(alloc.job(), other->alloc().name()) != instance;
  });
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

}  // namespace

bool stops_after_others(const schema::Allocation& alloc) {
  return model::has_docker_life_cycle(alloc.job()) && model::others_wait_for(alloc.job(), alloc.task_group());
}

io::Task<void> await_dependents(const ClientContext& context, const schema::Allocation& alloc, io::Deadline deadline) {
  if (!stops_after_others(alloc)) co_return;

  const std::set<std::string> dependents = model::dependents_of(alloc.job(), alloc.task_group());
  const auto is_in_the_way = [&](const AllocRunner* other) {
    return dependents.contains(other->alloc().task_group()) && (context.machine_ends || other->stopping()) &&
           has_running_task(*other);
  };

  const MonoTime now = context.loop.now();
  const Duration spare = (deadline.at - now) - time_to_stop(alloc.job(), {alloc.task_group()});
  const MonoTime end = now + std::min(spare, time_to_stop(alloc.job(), dependents));
  while (context.loop.now() < end) {
    // The first pause lets the siblings get their own orders.
    const Result<> slept = co_await io::sleep_for(context.loop, kDependentsPeriod, deadline.stop);
    if (!slept.ok() || std::ranges::none_of(siblings_of(context, alloc), is_in_the_way)) co_return;
  }
}

bool keeps_crashing(const ClientContext& context, const schema::Allocation& alloc, uint64_t restarts) {
  if (restarts < kMaxCrashes || !model::has_docker_life_cycle(alloc.job())) return false;

  // Such a group has a limit of its own.
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || group->restart_policy().mode() == "fail") return false;

  const std::set<std::string> dependents = model::dependents_of(alloc.job(), alloc.task_group());
  return std::ranges::none_of(siblings_of(context, alloc), [&](const AllocRunner* other) {
    const auto is_starting = [&](const auto& task) { return is_starting_up(*task, context.loop.now()); };
    return !dependents.contains(other->alloc().task_group()) && std::ranges::any_of(other->tasks(), is_starting);
  });
}

}  // namespace steppe::client
