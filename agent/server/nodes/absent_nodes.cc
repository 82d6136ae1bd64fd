#include "agent/server/nodes/absent_nodes.h"

#include <set>

#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"

namespace steppe::server {

std::optional<std::string> absent_node_name(const state::Snapshot& snapshot, std::string_view id) {
  const auto row = snapshot.item(tables::kAbsentNodes, id);
  if (!row || volumes::find_node(snapshot, id)) return std::nullopt;
  return row->value();
}

void remember_absent_node(const state::Snapshot& snapshot, std::string_view id, ItemBatch& batch) {
  const auto node = volumes::find_node(snapshot, id);
  if (node && node->eligible()) batch.put(tables::kAbsentNodes, id, std::string(node->name()));
}

void forget_absent_nodes(const state::Snapshot& snapshot, AbsentNodes which, ItemBatch& batch) {
  if (snapshot.item_index(tables::kAbsentNodes) == 0) return;

  std::set<std::string, std::less<>> present;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.status() != state::NodeStatus::kDown) present.insert({node.id().text(), std::string(node.name())});
    return true;
  });

  constexpr int kMostAtOnce = 20'000;
  snapshot.each_item(tables::kAbsentNodes, "", state::Order::kForward, [&](const state::ItemView& row) {
    if (which == AbsentNodes::kAll || present.contains(row.id()) || present.contains(row.value()))
      batch.erase(tables::kAbsentNodes, row.id());
    return batch.size() < kMostAtOnce;
  });
}

}  // namespace steppe::server
