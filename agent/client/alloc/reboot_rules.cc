#include "agent/client/alloc/reboot_rules.h"

#include <algorithm>

#include "agent/client/alloc/disconnect.h"
#include "agent/client/context/task_group.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

std::optional<Duration> reboot_patience(const schema::Allocation& alloc, Duration reboot_wait) {
  const std::string& type = alloc.job().type();
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || type == "batch" || type == "sysbatch") return std::nullopt;
  if (stop_when_alone_after(alloc) > Duration::zero()) return std::nullopt;

  const bool irreplaceable = type == "system" || (group->disconnect().has_replace() && !group->disconnect().replace());
  return irreplaceable ? std::min(reboot_wait, kBriefRebootWait) : reboot_wait;
}

bool awaits_reconnect_verdict(const schema::Allocation& alloc) {
  const auto& states = alloc.alloc_states();
  return !alloc.next_allocation().empty() && !states.empty() && states.rbegin()->value() == "unknown";
}

Duration machine_shutdown_delay(const schema::Allocation& alloc, Duration time_left) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return {};

  Duration of_tasks{};
  for (const schema::Task& task : group->tasks()) {
    of_tasks = std::max(of_tasks, Duration(task.shutdown_delay()));
    time_left = std::max(time_left - Duration(task.kill_timeout()), Duration::zero());
  }
  return std::min(Duration(group->shutdown_delay()) + of_tasks, time_left);
}

}  // namespace steppe::client
