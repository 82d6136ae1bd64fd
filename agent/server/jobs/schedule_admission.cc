#include "agent/server/jobs/schedule_admission.h"

#include <algorithm>
#include <format>

#include "agent/model/schedule/hours.h"
#include "agent/schema/job.pb.h"

namespace steppe::server {

void admit_schedules(schema::Job& job, model::Verdict& verdict) {
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    model::set_keeps_hours(group, std::ranges::any_of(group.tasks(), model::has_schedule));

    for (const schema::Task& task : group.tasks()) {
      if (!task.has_schedule()) continue;

      const std::string place = std::format("group {} > task {} > ", group.name(), task.name());
      if (!model::has_schedule(task)) verdict.warnings.push_back(place + "schedule is ignored in a poststop task");
      else if (const auto hours = model::Hours::parse(task.schedule()); !hours.ok())
        verdict.errors.push_back(place + hours.error().message());
    }
  }
}

}  // namespace steppe::server
