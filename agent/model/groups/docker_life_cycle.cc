#include "agent/model/groups/docker_life_cycle.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

bool has_exited_unasked(const schema::TaskState& task) {
  if (task.state() != "dead" || task.failed()) return false;

  for (const schema::TaskEvent& event : task.events() | std::views::reverse) {
    if (event.type() == "Killed") return false;
    if (event.type() == "Terminated") return true;
  }
  return false;
}

}  // namespace

bool needs_docker_feature(const schema::Job& job, const schema::TaskGroup& group) {
  const auto has_cpu_limit = [](const schema::Task& task) { return job_settings::kCpuPercent.of(task).is_given; };
  return has_docker_life_cycle(job) || has_docker_networking(job) || may_complete(job, group) ||
         job_settings::kCheckDeadline.of(group).is_given || std::ranges::any_of(group.tasks(), has_cpu_limit);
}

bool has_docker_life_cycle(const schema::Job& job) { return job_settings::kLifeCycle.of(job).word == "docker"; }

bool may_complete(const schema::Job& job, const schema::Task& task) {
  return job_settings::kCompletes.of(task).is_on() && job.type() != "batch" && job.type() != "sysbatch";
}

bool may_complete(const schema::Job& job, const schema::TaskGroup& group) {
  return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) { return may_complete(job, task); });
}

bool has_completed_unasked(const schema::Allocation& alloc) {
  const auto& tasks = alloc.task_states();
  return !tasks.empty() && std::ranges::all_of(tasks, [](const auto& task) { return has_exited_unasked(task.second); });
}

std::set<std::string> dependents_of(const schema::Job& job, const std::string& group) {
  std::map<std::string, std::vector<std::string>> waiters;
  for (const schema::TaskGroup& other : job.task_groups()) {
    for (const GroupDependency& one : dependencies_of(other)) waiters[one.group].push_back(other.name());
  }

  std::set<std::string> found;
  std::vector<std::string> queue{group};
  for (size_t i = 0; i < queue.size(); ++i) {
    for (const std::string& name : waiters[queue[i]]) {
      if (found.insert(name).second) queue.push_back(name);
    }
  }
  return found;
}

}  // namespace steppe::model
