#include "agent/model/groups/stopped_service.h"

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

bool ends_at_failure(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task) {
  const schema::RestartPolicy& of_group = group.restart_policy();
  return of_group.has_attempts() && of_group.attempts() == 0 && task.restart_policy().attempts() > 0 &&
         has_docker_life_cycle(job);
}

bool leaves_layers(const schema::Job& job, const schema::Allocation& alloc) {
  return alloc.stop_cause() == schema::STOP_SURPLUS && !alloc.deployment_status().canary() &&
         has_docker_life_cycle(job);
}

}  // namespace steppe::model
