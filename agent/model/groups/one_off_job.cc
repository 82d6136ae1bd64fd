#include "agent/model/groups/one_off_job.h"

#include <format>

#include "agent/model/groups/service_state.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

std::string one_off_job_id(std::string_view project, std::string_view name) {
  return std::format("{}/run-{}", project, name);
}

bool is_one_off_job(const schema::Job& job) {
  return job.dispatched() && !job.has_parameterized_job() && job.task_groups_size() == 1 &&
         is_one_off(job.task_groups(0)) && job.id() == one_off_job_id(job.parent_id(), job.task_groups(0).name());
}

const std::string& project_of(const schema::Job& job) { return is_one_off_job(job) ? job.parent_id() : job.id(); }

schema::Job as_one_off_job(schema::Job job) {
  schema::TaskGroup& group = *job.mutable_task_groups(0);
  job.set_parent_id(job.id());
  job.set_id(one_off_job_id(job.parent_id(), group.name()));
  job.set_name(job.id());
  job.set_type("batch");
  job.set_dispatched(true);
  group.set_count(1);

  // These are about the project's releases and the copies of its data.
  using namespace job_settings;
  job.clear_update();
  job.clear_ui();
  group.clear_update();
  group.clear_migrate();
  for (const Setting* setting : {&kStandby, &kStandbyPause, &kFailover, &kFailoverLoss, &kRevert, &kVerdict,
                                 &kProbation, &kMaxFailures, &kBindVolumes})
    job.mutable_meta()->erase(setting->key);
  return job;
}

}  // namespace steppe::model
