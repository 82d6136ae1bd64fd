#include "agent/model/groups/project_job.h"

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/settings/retired_keys.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

bool is_docker_project(const schema::Job& job) {
  // The owner of a stored job may have edited the other two keys in what `compose convert` printed.
  return job.meta().contains(job_settings::kRetiredEditionKey) ||
         (job_settings::kCompose.of(job).is_on() && has_docker_life_cycle(job));
}

}  // namespace steppe::model
