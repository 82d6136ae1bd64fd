#include "agent/compose/changes/written_job.h"

#include <algorithm>

#include "agent/compose/changes/services.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/groups/service_state.h"

namespace steppe::compose {
namespace {

void clear_server_fields(schema::ScalingPolicy& policy) {
  policy.clear_id();
  policy.clear_target();
  policy.clear_create_index();
  policy.clear_modify_index();
}

void clear_server_fields(schema::TaskGroup& group) {
  auto& constraints = *group.mutable_constraints();
  const auto is_of_address = [](const schema::Constraint& one) {
    return one.l_target() == model::kFloatingSubnetsTarget;
  };
  constraints.erase(std::remove_if(constraints.begin(), constraints.end(), is_of_address), constraints.end());

  if (group.has_scaling()) clear_server_fields(*group.mutable_scaling());
  for (schema::Task& task : *group.mutable_tasks()) {
    task.clear_image_pin();
    for (schema::TaskArtifact& artifact : *task.mutable_artifacts()) artifact.clear_model_pin();
    for (schema::ScalingPolicy& policy : *task.mutable_scaling_policies()) clear_server_fields(policy);
  }
}

}  // namespace

schema::Job without_server_fields(schema::Job job) {
  job.set_stop(false);
  job.clear_region();
  job.clear_status();
  job.clear_status_description();
  job.clear_stable();
  job.clear_version();
  job.clear_version_tag();
  job.clear_submit_time();
  job.clear_create_index();
  job.clear_modify_index();
  job.clear_job_modify_index();
  job.clear_nomad_token_id();
  job.clear_consul_token();
  job.clear_vault_token();

  remove_groups(job, model::is_one_off);
  for (schema::TaskGroup& group : *job.mutable_task_groups()) clear_server_fields(group);
  return job;
}

}  // namespace steppe::compose
