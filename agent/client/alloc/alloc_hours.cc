// The methods of AllocRunner that keep the hours of its tasks (decision 0483).
#include <algorithm>

#include "agent/client/alloc/alloc_runner.h"
#include "agent/model/schedule/hours.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// Timers do not follow a step of the wall clock, so it is read at each multiple of this.
constexpr Duration kClockLookPeriod = std::chrono::seconds(5);

// Returns null if the task keeps no hours.
const schema::TaskSchedule* kept_schedule(const schema::Allocation& alloc, const std::string& name) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || !model::keeps_hours(*group)) return nullptr;

  const auto task = std::ranges::find(group->tasks(), name, &schema::Task::name);
  return task != group->tasks().end() && model::has_schedule(*task) ? &task->schedule() : nullptr;
}

}  // namespace

bool AllocRunner::has_paused_task() const {
  return std::ranges::any_of(tasks_, [](const auto& task) { return task->snapshot().is_paused(); });
}

void AllocRunner::follow_schedule(TaskRunner& task) {
  const schema::TaskSchedule* schedule = kept_schedule(*alloc_, task.name());
  if (schedule == nullptr) return task.set_pause(TaskPause::kNone, "The task has no schedule any more");

  const Result<model::Hours> hours = model::Hours::parse(*schedule);
  if (!hours.ok())
    return task.kill(setup_failure(hours.error()), TaskMachine::KillMode::kOrderly, TaskMachine::KillMeaning::kFail);

  const WallTime now = context_.loop.wall();
  if (hours->contains(now)) return task.set_pause(TaskPause::kNone, "The task runs by its schedule");
  if (task.snapshot().pause == TaskPause::kScheduled) return;

  const std::optional<std::string> start = hours->next_start(now);
  task.set_pause(TaskPause::kScheduled,
                 start ? "Paused by its schedule until " + *start : "Paused, since its schedule has no further start");
}

void AllocRunner::keep_hours() {
  const schema::TaskGroup* group = group_of(*alloc_);
  if (group == nullptr || !desired_to_run() || detached_ || finished()) return;

  const bool has_hours = model::keeps_hours(*group);
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    const TaskPause pause = task->snapshot().pause;
    if (!has_hours && pause == TaskPause::kNone) continue;

    const bool is_forced = pause == TaskPause::kForcedPause || pause == TaskPause::kForcedRun;
    if (!is_forced || kept_schedule(*alloc_, task->name()) == nullptr) follow_schedule(*task);
  }

  const bool is_paused = has_paused_task();
  if (std::exchange(was_paused_, is_paused) != is_paused) limit_run_time();
  if (has_hours && !std::exchange(watching_hours_, true)) scope_.spawn(watch_hours());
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
    if (kept_schedule(*alloc_, tasks_[i]->name()) == nullptr) continue;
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
