#include "agent/server/services/service_rows.h"

#include "agent/services/catalog/catalog.h"

namespace steppe::server {

std::optional<schema::ServiceSet> stored_services(const state::Snapshot& snapshot, std::string_view id) {
  const auto item = snapshot.item(kServiceItems, id);
  schema::ServiceSet set;
  if (!item || !set.ParseFromString(item->value())) return std::nullopt;
  set.set_create_index(item->create_index());
  set.set_modify_index(item->modify_index());
  return set;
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
