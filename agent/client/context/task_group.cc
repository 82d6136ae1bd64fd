#include "agent/client/context/task_group.h"

#include <algorithm>

#include "agent/model/alloc_status.h"
#include "agent/model/edge.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/stopped_service.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

const schema::TaskGroup* group_of(const schema::Allocation& alloc) {
  for (const schema::TaskGroup& group : alloc.job().task_groups()) {
    if (group.name() == alloc.task_group()) return &group;
  }
  return nullptr;
}

uint64_t disk_limit_mb(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || !group->has_ephemeral_disk() || !group->ephemeral_disk().has_size_mb()) return 300;
  return static_cast<uint64_t>(std::max<int64_t>(10, group->ephemeral_disk().size_mb()));
}

bool stays_when_completed(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group != nullptr && (model::runs_once(alloc.job(), *group) || model::may_complete(alloc.job(), *group));
}

bool has_completed(const schema::Allocation& alloc) {
  return stays_when_completed(alloc) && !alloc.task_states().empty() && model::ran_successfully(alloc);
}

bool must_complete(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group != nullptr && model::runs_once(alloc.job(), *group);
}

bool may_complete(const schema::Allocation& alloc, const schema::Task& task) {
  return model::may_complete(alloc.job(), task);
}

bool is_failure_final(const schema::Allocation& alloc, const schema::Task& task, const schema::Node& node) {
  const schema::TaskGroup* group = group_of(alloc);
  return group != nullptr && model::ends_at_failure(alloc.job(), *group, task) && !model::is_edge(node);
}

bool sidecars_outlive_main(const schema::Allocation& alloc) {
  const bool is_batch = alloc.job().type() == "batch" || alloc.job().type() == "sysbatch";
  return model::has_docker_life_cycle(alloc.job()) && !is_batch && !must_complete(alloc);
}

Duration check_deadline(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group == nullptr ? Duration() : job_settings::kCheckDeadline.of(*group).duration.value_or(Duration());
}

// Docker waits for any stop_grace_period. A limit that the node's owner has changed still holds.
Duration kill_timeout_limit(const schema::Allocation& alloc, Duration of_node) {
  constexpr Duration kDefaultLimit = std::chrono::seconds(30), kDockerLimit = std::chrono::minutes(10);
  return of_node == kDefaultLimit && model::has_docker_life_cycle(alloc.job()) ? kDockerLimit : of_node;
}

bool has_metered_link(const schema::Node& node) { return model::is_edge(node); }

}  // namespace steppe::client
