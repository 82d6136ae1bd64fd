#include "agent/server/jobs/port_admission.h"

#include <algorithm>
#include <iterator>

#include "agent/ingress/shared_routes.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/ports/port_labels.h"
#include "agent/schema/job.pb.h"
#include "agent/state/tables/tables.h"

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

void warn_of_shared_routes(const state::Snapshot& snapshot, const schema::Job& job, model::Verdict& verdict) {
  if (ingress::Declared::of(job).services.empty()) return;

  const std::vector<schema::IngressRoutes> rows = tables::kIngressRoutes.list(snapshot, job.namespace_() + "/");
  std::ranges::move(ingress::sharing_warnings(job, rows), std::back_inserter(verdict.warnings));
}

}  // namespace steppe::server
