#include "agent/server/nodes/node_selection.h"

#include <format>
#include <vector>

#include "agent/schema/fleets.pb.h"

namespace steppe::server {

endpoint::Outcome<> resolve_nodes(const state::Snapshot& snapshot, schema::NodeSelector& selector) {
  for (std::string& word : *selector.mutable_nodes()) {
    if (word.contains('*')) continue;

    std::vector<state::NodeView> by_name, by_id;
    snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
      if (node.name() == word) by_name.push_back(node);
      else if (!word.empty() && node.id().text().starts_with(word)) by_id.push_back(node);
      return true;
    });

    // A machine that was replaced leaves a node of its name behind.
    if (by_name.size() > 1)
      std::erase_if(by_name, [](const state::NodeView& node) { return node.status() == state::NodeStatus::kDown; });
    const std::vector<state::NodeView>& found = by_name.empty() ? by_id : by_name;
    if (found.size() != 1) {
      return endpoint::bad_request(
          std::format("{} the name or ID \"{}\"{}", found.empty() ? "no node has" : "several nodes have", word,
                      word.contains(',') ? ": name each node by itself, as in -node a -node b" : ""));
    }
    word = found.front().id().text();
  }
  return {};
}

}  // namespace steppe::server
