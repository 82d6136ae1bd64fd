#include "agent/state/edge/edge_nodes.h"

#include <algorithm>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/state/encoding/wire_fields.h"
#include "agent/state/root.h"
#include "init/base/text.h"

namespace steppe::state {

std::string_view node_attribute(const NodeView& node, std::string_view key) {
  constexpr int kMapKey = 1, kMapValue = 2;
  WireFields fields(node.row().bytes);
  for (WireField field; fields.next(field);) {
    if (field.number == schema::Node::kAttributesFieldNumber && wire_content(field.content, kMapKey) == key)
      return wire_content(field.content, kMapValue);
  }
  return {};
}

bool is_edge(const NodeView& node) { return !node_attribute(node, model::kEdgeAttribute).empty(); }

bool is_on_edge(const Snapshot& snapshot, const AllocView& alloc) {
  const auto node = snapshot.node(alloc.node_id());
  return node && is_edge(*node);
}

model::EdgeSettings edge_settings(const NodeView& node) {
  if (!is_edge(node)) return {};

  const auto duration = [&](const char* key) {
    constexpr Duration kLongest = std::chrono::years(10);  // Sums with it do not overflow.
    return std::clamp(parse_duration(node_attribute(node, key)).value_or(Duration()), Duration(), kLongest);
  };
  return {.enabled = true,
          .ping_interval = duration(model::kEdgePingAttribute),
          .alert_after = duration(model::kEdgeAlertAttribute),
          .batch_deadline = duration(model::kEdgeBatchAttribute)};
}

bool may_prepare_update(const AllocView& alloc) {
  using Alloc = schema::Allocation;
  WireFields fields(alloc.row().tail());
  for (WireField field; fields.next(field);) {
    if (field.number == Alloc::kUpdateOrderFieldNumber || field.number == Alloc::kUpdateReportFieldNumber) return true;
  }
  return false;
}

bool is_judged_alone(const AllocView& alloc) {
  WireFields order(wire_content(alloc.row().tail(), schema::Allocation::kUpdateOrderFieldNumber));
  for (WireField field; order.next(field);) {
    if (field.number == schema::UpdateOrder::kJudgedAloneFieldNumber) return field.value != 0;
  }
  return false;
}

}  // namespace steppe::state
