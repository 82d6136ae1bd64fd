#include "agent/client/lifecycle/task_hours.h"

#include <algorithm>

#include "agent/model/schedule/hours.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// Returns null if the task keeps no hours.
const schema::TaskSchedule* kept_schedule(const schema::Allocation& alloc, const std::string& name) {
  const schema::TaskGroup* group = model::find_group(alloc.job(), alloc.task_group());
  if (group == nullptr || !model::keeps_hours(*group)) return nullptr;

  const auto task = std::ranges::find(group->tasks(), name, &schema::Task::name);
  return task != group->tasks().end() && model::has_schedule(*task) ? &task->schedule() : nullptr;
}

}  // namespace

bool has_hours(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = model::find_group(alloc.job(), alloc.task_group());
  return group != nullptr && model::keeps_hours(*group);
}

bool has_hours(const schema::Allocation& alloc, const std::string& task) {
  return kept_schedule(alloc, task) != nullptr;
}

Result<DueState> due_state(const schema::Allocation& alloc, const std::string& task, WallTime now) {
  const schema::TaskSchedule* schedule = kept_schedule(alloc, task);
  if (schedule == nullptr) return DueState{true, "The task has no schedule any more"};

  STEPPE_TRY(const model::Hours hours, model::Hours::parse(*schedule));
  if (hours.contains(now)) return DueState{true, "The task runs by its schedule"};

  const std::optional<std::string> start = hours.next_start(now);
  return DueState{false,
                  start ? "Paused by its schedule until " + *start : "Paused, since its schedule has no further start"};
}

}  // namespace steppe::client
