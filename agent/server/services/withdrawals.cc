#include "agent/server/services/withdrawals.h"

#include <algorithm>

#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {

std::map<std::string, std::string> choose_withdrawals(const catalog::Catalog& catalog,
                                                      const std::vector<schema::ServiceSet>& sets,
                                                      const std::set<std::string>& doubtful_nodes) {
  std::map<std::string, std::string> rows;
  std::map<std::array<std::string, 3>, bool> has_others;
  for (const schema::ServiceSet& set : sets) {
    for (const schema::ServiceInstance& service : set.services()) {
      const auto stands_in = [&](const catalog::Endpoint& other) {
        return other.set->namespace_() == set.namespace_() && other.service->provider() == service.provider() &&
               other.status() != catalog::kCritical && !doubtful_nodes.contains(other.set->node_id());
      };

      const auto [known, is_new] = has_others.try_emplace({set.namespace_(), service.provider(), service.name()});
      if (is_new) known->second = std::ranges::any_of(catalog.named(service.name()), stands_in);
      if (known->second) rows[set.id()] += service.id() + '\0';
    }
  }
  return rows;
}

void drop_withdrawn(const state::Snapshot& snapshot, schema::ServiceSet& set) {
  const auto row = snapshot.item(tables::kWithdrawnServices, set.id());
  if (!row) return;

  const std::vector<std::string_view> ids = split(row->value(), '\0');
  const auto is_withdrawn = [&](const schema::ServiceInstance& service) {
    return std::ranges::contains(ids, service.id());
  };
  auto& services = *set.mutable_services();
  services.erase(std::remove_if(services.begin(), services.end(), is_withdrawn), services.end());
}

}  // namespace steppe::server
