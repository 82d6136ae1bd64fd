#include "agent/server/jobs/port_admission.h"

#include <algorithm>
#include <iterator>

#include "agent/model/groups/private_ports.h"
#include "agent/model/ports/port_labels.h"
#include "agent/schema/job.pb.h"

namespace steppe::server {

void judge_listed_ports(const state::Snapshot& snapshot, const schema::Job& job, model::Verdict& verdict) {
  for (const schema::TaskGroup& group : job.task_groups())
    std::ranges::move(model::port_setting_errors(group), std::back_inserter(verdict.errors));

  const std::vector<model::UndeclaredPort> ports = model::undeclared_ports(job);
  if (ports.empty()) return;

  std::vector<model::UndeclaredPort> stored;
  for (const state::JobVersionView& version : snapshot.job_versions(job.namespace_(), job.id()))
    std::ranges::move(model::undeclared_ports(version.decode()), std::back_inserter(stored));

  for (const model::UndeclaredPort& port : ports) {
    const bool is_refused = port.stops_task && !std::ranges::contains(stored, port);
    (is_refused ? verdict.errors : verdict.warnings).push_back(port.message);
  }
}

}  // namespace steppe::server
