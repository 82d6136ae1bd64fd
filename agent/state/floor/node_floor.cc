#include "agent/state/floor/node_floor.h"

#include <format>

#include "agent/model/floor/floor.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::state {

bool is_below_floor(const NodeView& node) {
  return model::is_below_floor(node_attribute(node, kAgentVersionAttribute));
}

Result<> check_floor(const Snapshot& snapshot, std::string_view node_id) {
  const Result<NodeId> id = NodeId::parse(node_id);
  const std::optional<NodeView> node = id.ok() ? snapshot.node(*id) : std::nullopt;
  if (!node || !is_below_floor(*node)) return {};

  return {Code::kUnsupported, std::format("the agent of node {} is older than {}: upgrade it first", node->name(),
                                          model::kPreviousRelease)};
}

}  // namespace steppe::state
