#include "agent/services/catalog/node_checks.h"

#include <algorithm>

#include "agent/services/catalog/catalog.h"

namespace steppe::catalog {

std::string node_set_id(std::string_view node_id) { return std::string(kNodePrefix).append(node_id); }

std::string node_checks_id(std::string_view node_id) { return node_set_id(node_id) + "/"; }

void inherit_checks(const schema::ServiceSet& node, schema::ServiceSet& set) {
  drop_inherited_checks(set);

  for (schema::ServiceInstance& service : *set.mutable_services()) {
    if (service.provider() != "consul") continue;
    for (const schema::CheckState& check : node.node_checks()) {
      if (!check.service_id().empty() && check.service_id() != service.id()) continue;

      // The texts stay with the node: a node may have a thousand instances.
      schema::CheckState& inherited = *service.add_checks();
      inherited.set_id(check.id());
      inherited.set_status(check.status());
      inherited.set_inherited(true);
    }
  }
}

void drop_inherited_checks(schema::ServiceSet& set) {
  for (schema::ServiceInstance& service : *set.mutable_services()) {
    auto& checks = *service.mutable_checks();
    checks.erase(std::ranges::find_if(checks, &schema::CheckState::inherited), checks.end());
  }
}

}  // namespace steppe::catalog
