#include "agent/model/groups/service_state.h"

#include <algorithm>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

bool is_stopped(const schema::TaskGroup& group) {
  return group.count() == 0 && job_settings::kStopped.of(group).is_given;
}

int64_t count_when_started(const schema::TaskGroup& group) {
  return is_stopped(group) ? static_cast<int64_t>(job_settings::kStopped.of(group).number.value_or(1)) : group.count();
}

void stop_group(schema::TaskGroup& group) {
  if (group.count() == 0) return;

  (*group.mutable_meta())[job_settings::kStopped.key] = std::to_string(group.count());
  group.set_count(0);
}

void start_group(schema::TaskGroup& group) {
  if (is_stopped(group)) group.set_count(count_when_started(group));
  group.mutable_meta()->erase(job_settings::kStopped.key);
}

bool is_one_off(const schema::TaskGroup& group) { return job_settings::kOneOff.of(group).is_given; }

bool is_beside_its_service(const schema::TaskGroup& group) {
  return is_one_off(group) && job_settings::kOneOff.of(group).text != group.name();
}

schema::Job as_deployed(schema::Job job) {
  auto& groups = *job.mutable_task_groups();
  groups.erase(std::remove_if(groups.begin(), groups.end(), is_one_off), groups.end());
  for (schema::TaskGroup& group : groups) start_group(group);
  return job;
}

}  // namespace steppe::model
