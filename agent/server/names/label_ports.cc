#include "agent/server/names/label_ports.h"

#include <algorithm>
#include <map>

#include "agent/ingress/ingress_job.h"
#include "agent/ingress/observed_routes.h"
#include "agent/ingress/port_scopes.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using RouteRows = std::vector<schema::IngressRoutes>;

// Holds from when the enabled ingress has first worked until it is disabled. An outage changes neither the job's stable
// version nor the stored state of a route, so it opens no port.
bool is_in_service(const state::Snapshot& snapshot, const RouteRows& rows) {
  const auto job = snapshot.job(ingress::kNamespace, ingress::kJob);
  if (!job || job->stop()) return false;

  for (const state::JobVersionView& version : snapshot.job_versions(ingress::kNamespace, ingress::kJob)) {
    if (version.spec().stop()) break;
    if (version.stable()) return true;
  }
  return std::ranges::any_of(rows, [](const schema::IngressRoutes& row) {
    return std::ranges::contains(row.routes(), ingress::route_state::kServed, &schema::IngressRoute::state);
  });
}

// Several services can share a port, which stays closed while one of them is served.
std::set<uint32_t> unserved_ports_of(const schema::Allocation& alloc, const schema::IngressRoutes& row) {
  const schema::TaskGroup* group = model::find_group(alloc.job(), alloc.task_group());
  if (group == nullptr) return {};

  const std::set<std::string> unserved = ingress::unserved_services(row);
  const bool serves_any = std::ranges::any_of(
      row.routes(), [&](const schema::IngressRoute& route) { return !unserved.contains(route.service()); });
  const auto is_served = [&](const schema::Service& service) {
    return service.name().contains("${") ? serves_any : !unserved.contains(service.name());
  };
  const auto scopes = ingress::port_scopes_of(alloc.job(), *group);
  const auto of_served = ingress::port_scopes_of(alloc.job(), *group, is_served);

  std::set<uint32_t> numbers;
  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    const auto scope = scopes.find(port.label());
    if (scope != scopes.end() && scope->second == model::PortScope::kRouted && !of_served.contains(port.label()))
      numbers.insert(port.value());
  }
  return numbers;
}

}  // namespace

bool LabelPorts::applied(const state::Snapshot& before, const state::Snapshot& after,
                         const state::Outcome& outcome) const {
  if (before.item_index(tables::kIngressRoutes) != after.item_index(tables::kIngressRoutes)) return true;

  const auto index_of_ingress = [](const state::Snapshot& snapshot) {
    const auto job = snapshot.job(ingress::kNamespace, ingress::kJob);
    return job ? job->modify_index() : 0;
  };
  if (index_of_ingress(before) != index_of_ingress(after)) return true;

  return !unserved_jobs_.empty() && std::ranges::any_of(outcome.changes, [&](const state::Change& change) {
    const auto alloc = change.table == state::Table::kAllocs ? after.alloc(AllocId(change.id)) : std::nullopt;
    return alloc && unserved_jobs_.contains({std::string(alloc->ns()), std::string(alloc->job_id())});
  });
}

void LabelPorts::write(const state::Snapshot& snapshot, schema::PortRules& rules) {
  unserved_jobs_.clear();
  if (!cluster_settings::kPrivatePorts.is_on(snapshot)) return;

  const RouteRows rows = tables::kIngressRoutes.list(snapshot, "");
  if (!is_in_service(snapshot, rows)) return;
  rules.set_closes_label_ports(true);

  std::map<std::string, std::set<uint32_t>> open;  // by allocation, so that all servers derive the same list
  for (const schema::IngressRoutes& row : rows) {
    if (ingress::unserved_services(row).empty()) continue;

    unserved_jobs_.insert({row.namespace_(), row.job_id()});
    for (const auto& alloc : snapshot.allocs_by_job(row.namespace_(), row.job_id(), state::Incarnation::kAny)) {
      if (!alloc.terminal()) open[alloc.id().text()] = unserved_ports_of(alloc.decode(state::WithJob::kYes), row);
    }
  }

  for (const auto& [alloc_id, numbers] : open) {
    for (const uint32_t number : numbers) {
      schema::LabelPort& port = *rules.add_unserved_label_ports();
      port.set_alloc_id(alloc_id);
      port.set_number(number);
    }
  }
}

}  // namespace steppe::server
