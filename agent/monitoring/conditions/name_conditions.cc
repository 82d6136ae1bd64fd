#include "agent/monitoring/conditions/name_conditions.h"

#include <format>
#include <ranges>

#include "agent/model/groups/task_check.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::conditions {

void add_name_clashes(const std::vector<server::NameClash>& clashes, Findings& out) {
  for (const server::NameClash& clash : clashes) {
    out.add(kAskerUnknown, clash.name,
            {clash.cause(), as_prose(std::format("let such tasks ask for {}, or give their groups a bridge network",
                                                 clash.full_name()))});
  }
}

bool examine_own_check(const schema::Allocation& alloc, const std::string& task, Findings& out) {
  const schema::TaskState& state = alloc.task_states().at(task);
  if (state.state() != "running") return false;

  for (const schema::TaskEvent& event : state.events() | std::views::reverse) {
    if (event.type() == "Started") return false;
    const auto status = event.details().find(model::kTaskCheckStatus);
    if (status == event.details().end()) continue;
    if (status->second != "critical") return false;

    out.add(kCheckFailing, std::format("{}/{}", alloc.task_group(), task),
            {std::format("the health check of task \"{}\" fails", task),
             "see its output with " + steps::alloc_checks({alloc.namespace_(), alloc.id()}), alloc.id()});
    return true;
  }
  return false;
}

}  // namespace steppe::conditions
