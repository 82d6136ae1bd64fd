#include "agent/server/services/service_rows.h"

#include "agent/services/catalog/catalog.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

std::optional<schema::ServiceSet> stored_services(const state::Snapshot& snapshot, std::string_view id) {
  return tables::kServices.find(snapshot, id);
}

bool has_owner(const state::Snapshot& snapshot, std::string_view id) {
  if (id.starts_with(catalog::kNodePrefix)) {
    const auto node = NodeId::parse(id.substr(catalog::kNodePrefix.size(), 36));
    return node.ok() && snapshot.node(*node);
  }
  const auto alloc_id = AllocId::parse(id);
  const auto alloc = alloc_id.ok() ? snapshot.alloc(*alloc_id) : std::nullopt;
  return alloc && !alloc->terminal();
}

}  // namespace steppe::server
