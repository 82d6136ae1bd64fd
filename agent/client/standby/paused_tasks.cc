#include "agent/client/standby/paused_tasks.h"

#include <format>

namespace steppe::client {
namespace {

TaskRunner* runner_of(const NodeLink& node, const RunningTask& task) {
  const auto alloc = node.client->allocs.find(task.alloc_id);
  TaskRunner* runner = alloc == node.client->allocs.end() ? nullptr : alloc->second->task(task.name);
  return runner != nullptr && runner->has_process() && runner->snapshot().attempt == task.attempt ? runner : nullptr;
}

Error has_ended(const RunningTask& task) {
  return {Code::kUnavailable, std::format("task \"{}\" has ended during the copy", task.name)};
}

}  // namespace

Result<std::set<RunningTask>> tasks_using(const NodeLink& node, const PathUses& uses,
                                          const std::vector<std::string>& paths, PathUse::Reach reach) {
  std::set<RunningTask> tasks;
  for (const std::string& path : paths) {
    STEPPE_TRY(const std::vector<std::string> users, uses.users_of(path, reach));
    for (const std::string& id : users) {
      for (const auto& task : node.client->allocs.at(id)->tasks()) {
        // The driver may have started it already.
        const bool may_run = task->has_process() || task->snapshot().phase == TaskPhase::kStarting;
        if (may_run) tasks.insert({id, task->name(), task->snapshot().attempt});
      }
    }
  }
  return tasks;
}

io::Task<Result<>> PausedTasks::pause(std::set<RunningTask> tasks, MonoTime until) {
  for (const RunningTask& task : tasks) {
    TaskRunner* runner = runner_of(node_, task);
    if (runner == nullptr) co_return Error(Code::kUnavailable, std::format("task \"{}\" starts or ends", task.name));

    asked_.push_back(task);
    const Result<> paused = co_await runner->pause(until);
    if (paused.ok()) continue;
    if (paused.error().code() == Code::kNotFound) co_return has_ended(task);
    co_return paused.error().wrap(std::format("task \"{}\" cannot be paused", task.name));
  }
  co_return Result<>();
}

io::Task<Result<>> PausedTasks::resume() {
  Result<> all;
  for (const RunningTask& task : std::exchange(asked_, {})) {
    TaskRunner* runner = runner_of(node_, task);
    Result<> resumed = has_ended(task);
    if (runner != nullptr) resumed = co_await runner->resume();
    if (!resumed.ok() && resumed.error().code() == Code::kNotFound) resumed = has_ended(task);
    if (all.ok()) all = std::move(resumed);
  }
  co_return all;
}

}  // namespace steppe::client
