#include "agent/state/tables/item_table.h"

#include "agent/schema/keyring.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/assert.h"

namespace steppe::state {

schema::ItemWrite encoded_put(std::string_view kind, std::string_view id, std::string value, ReadAt read_at) {
  // The sweeper, restores and key rotation would pass over a table that tables::all() lacks.
  STEPPE_ASSERT(tables::find(kind) != nullptr);

  schema::ItemWrite write;
  write.set_kind(std::string(kind));
  write.set_id(std::string(id));
  write.set_value(std::move(value));
  if (read_at) write.set_expected_index(*read_at);
  return write;
}

schema::ItemWrite item_erase(std::string_view kind, std::string_view id, ReadAt read_at) {
  schema::ItemWrite write = encoded_put(kind, id, {}, read_at);
  write.set_erase(true);
  return write;
}

std::optional<std::string> clear_part(const ItemView& item) {
  schema::SealedItem sealed;
  if (!sealed.ParseFromString(item.value())) return std::nullopt;
  return std::move(*sealed.mutable_shown());
}

void each_item_below(const Snapshot& snapshot, std::string_view kind, std::string_view prefix,
                     const std::function<bool(const ItemView&)>& visit) {
  snapshot.each_item(kind, prefix, Order::kForward,
                     [&](const ItemView& item) { return item.id().starts_with(prefix) && visit(item); });
}

}  // namespace steppe::state
