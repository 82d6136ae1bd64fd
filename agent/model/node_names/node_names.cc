#include "agent/model/node_names/node_names.h"

#include <algorithm>
#include <functional>

#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

// Keeps the nodes that pass, unless none does.
void prefer(std::vector<NamedNode>& nodes, const std::function<bool(const NamedNode&)>& passes) {
  if (std::ranges::any_of(nodes, passes)) std::erase_if(nodes, std::not_fn(passes));
}

std::vector<std::string> ids_of(const std::vector<NamedNode>& nodes) {
  std::set<std::string> ids;
  for (const NamedNode& node : nodes) ids.insert(node.id);
  return {ids.begin(), ids.end()};
}

}  // namespace

std::vector<std::string> resolve_node(std::span<const NamedNode> nodes, const NodeWord& word) {
  STEPPE_ASSERT(word.min_id_prefix > 0 && word.min_id_prefix <= kShortNodeId);
  if (word.text.empty()) return {};

  const std::string prefix = lower(word.text);
  std::vector<NamedNode> by_id, by_name;
  for (const NamedNode& node : nodes) {
    if (prefix.size() >= word.min_id_prefix && node.id.starts_with(prefix)) by_id.push_back(node);
    if (node.name == word.text) by_name.push_back(node);
  }
  if (by_name.empty() || (prefix.size() >= kShortNodeId && !by_id.empty())) return ids_of(by_id);

  prefer(by_name, [&](const NamedNode& node) { return word.member_nodes.contains(node.id); });
  prefer(by_name, [](const NamedNode& node) { return !node.down; });
  STEPPE_ASSERT(!by_name.empty());

  const uint64_t newest = std::ranges::max(by_name, {}, &NamedNode::create_index).create_index;
  prefer(by_name, [&](const NamedNode& node) { return node.down && node.create_index == newest; });
  return ids_of(by_name);
}

}  // namespace steppe::model
