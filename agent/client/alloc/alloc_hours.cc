// The methods of AllocRunner that keep the hours of its tasks (decision 0483).
#include <algorithm>

#include "agent/client/alloc/alloc_runner.h"
#include "agent/client/lifecycle/task_hours.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

// Timers do not follow a step of the wall clock, so it is read at each multiple of this.
constexpr Duration kClockLookPeriod = std::chrono::seconds(5);

}  // namespace

bool AllocRunner::has_paused_task() const {
  return std::ranges::any_of(tasks_, [](const auto& task) { return task->snapshot().is_paused(); });
}

void AllocRunner::follow_schedule(TaskRunner& task) {
  const Result<DueState> due = due_state(*alloc_, task.name(), context_.loop.wall());
  if (due.ok()) task.set_pause(due->runs ? TaskPause::kNone : TaskPause::kScheduled, due->reason);
  else task.kill(setup_failure(due.error()), TaskMachine::KillMode::kOrderly, TaskMachine::KillMeaning::kFail);
}

void AllocRunner::keep_hours() {
  if (!desired_to_run() || detached_ || finished()) return;

  const bool is_scheduled = has_hours(*alloc_);
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    const TaskPause pause = task->snapshot().pause;
    if (!is_scheduled && pause == TaskPause::kNone) continue;

    const bool is_forced = pause == TaskPause::kForcedPause || pause == TaskPause::kForcedRun;
    if (!is_forced || !has_hours(*alloc_, task->name())) follow_schedule(*task);
  }

  const bool is_paused = has_paused_task();
  if (std::exchange(was_paused_, is_paused) != is_paused) limit_run_time();
  if (is_scheduled && !std::exchange(watching_hours_, true)) scope_.spawn(watch_hours());
}

io::Task<void> AllocRunner::watch_hours() {
  const Duration left = kClockLookPeriod - Duration(context_.loop.wall().unix_ns) % kClockLookPeriod;
  const Result<> slept = co_await io::sleep_for(context_.loop, left, scope_.token());
  watching_hours_ = false;
  if (slept.ok()) keep_hours();
}

void AllocRunner::override_schedule(TaskRunner& task, TaskPause pause) {
  if (pause == TaskPause::kNone) follow_schedule(task);
  else if (pause == TaskPause::kForcedRun) task.set_pause(pause, "An operator lets it run, whatever its schedule says");
  else task.set_pause(pause, "An operator has paused it, whatever its schedule says");
}

// Returns nothing while a pause keeps a new version from showing whether it works. Otherwise the tasks that the pause
// holds up are left out of the verdict.
std::optional<std::vector<TaskView>> AllocRunner::views_for_health() const {
  std::vector<TaskView> judged = views();
  if (!has_paused_task() || std::ranges::any_of(judged, &TaskView::failed)) return judged;

  // Tasks that take turns never all run at once.
  bool all_have_run = true, one_has_its_turn = false;
  for (size_t i = 0; i < tasks_.size(); ++i) {
    if (!has_hours(*alloc_, tasks_[i]->name())) continue;
    all_have_run = all_have_run && tasks_[i]->ever_started();
    one_has_its_turn = one_has_its_turn || (!judged[i].paused && !judged[i].dead());
  }
  const bool is_deployed = !alloc_->deployment_id().empty() || alloc_->update_order().judged_alone();
  if (is_deployed && !was_healthy_ && !(all_have_run && one_has_its_turn)) return std::nullopt;

  for (size_t i = 0; i < judged.size(); ++i) {
    const TaskRole& role = machine_->roles()[i];
    if (!judged[i].paused && judged[i].phase != TaskPhase::kWaiting) continue;
    judged[i].phase = role.hook == Hook::kMain || role.sidecar ? TaskPhase::kRunning : TaskPhase::kDead;
  }
  return judged;
}

}  // namespace steppe::client
