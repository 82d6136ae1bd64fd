// The methods of ClientApi for `alloc pause`.
#include <format>

#include "agent/client/api/client_api.h"
#include "agent/model/schedule/hours.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/schedules.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

endpoint::Outcome<TaskPause> override_named(const std::string& state) {
  if (state == "pause") return TaskPause::kForcedPause;
  if (state == "run") return TaskPause::kForcedRun;
  if (state == "scheduled") return TaskPause::kNone;
  return endpoint::bad_request(R"(ScheduleState must be "pause", "run" or "scheduled")");
}

// An empty name stands for the only task that has a schedule.
endpoint::Outcome<TaskRunner*> scheduled_task(const AllocRunner& alloc, const std::string& name) {
  const schema::TaskGroup* group = group_of(alloc.alloc());
  if (group == nullptr || alloc.finished() || alloc.stopping())
    return endpoint::bad_request("the allocation has ended");

  std::vector<std::string> names;
  for (const schema::Task& task : group->tasks()) {
    if (model::has_schedule(task) && (name.empty() || name == task.name())) names.push_back(task.name());
  }
  if (names.empty()) {
    return endpoint::bad_request(
        std::format("the allocation has no task {}with a `schedule` block", name.empty() ? "" : '"' + name + "\" "));
  }
  if (names.size() > 1) return endpoint::bad_request("name one of the tasks " + join(names, ", "));
  if (!model::keeps_hours(*group))
    return endpoint::bad_request("this version of the job was stored without its schedule: run the job's file again");

  TaskRunner* task = alloc.recovering() ? nullptr : alloc.task(names[0]);
  if (task == nullptr) return endpoint::Failure(503, Code::kUnavailable, "the allocation is still being set up");
  if (task->snapshot().phase == TaskPhase::kDead) return endpoint::bad_request("the task has ended");
  return task;
}

}  // namespace

io::Task<endpoint::Outcome<>> ClientApi::set_pause(const schema::AllocPauseRequest& request, const Call& call,
                                                   schema::GenericReply&) {
  // A power cut may take the store's last transaction, so a second one follows it.
  for (int round = 0; round < 2; ++round) {
    STEPPE_CO_TRY(AllocRunner * alloc, find(request.alloc_id(), call));
    STEPPE_CO_TRY(const TaskPause pause, override_named(request.schedule_state()));
    STEPPE_CO_TRY(TaskRunner * task, scheduled_task(*alloc, request.task()));
    if (round == 0) alloc->override_schedule(*task, pause);
    STEPPE_CO_TRY_VOID(co_await task->save(call.deadline()));
  }
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> ClientApi::get_pause(const schema::AllocStatsRequest& request, const Call& call,
                                                   schema::AllocPauseStateReply& reply) {
  STEPPE_CO_TRY(const AllocRunner* alloc, find(request.alloc_id(), call));
  STEPPE_CO_TRY(const TaskRunner* task, scheduled_task(*alloc, request.task()));
  reply.set_schedule_state(std::string(pause_name(task->snapshot().pause)));
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::client
