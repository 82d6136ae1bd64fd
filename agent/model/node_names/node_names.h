#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::model {

inline constexpr size_t kShortNodeId = 8;  // as tables print an id

struct NamedNode {
  std::string id;
  std::string name;
  bool down = false;
  uint64_t create_index = 0;
};

struct NodeWord {
  std::string_view text;  // as the user has typed it
  // The nodes of the members that have `text` as their name now. It matters only if several nodes have that name.
  std::set<std::string> member_nodes = {};
  size_t min_id_prefix = 2;
};

// Returns the ids that the word can mean, sorted. The first of these steps that finds a node decides:
//
//   1. an id, or at least kShortNodeId characters of one   no name can take the place of an id that was printed
//   2. a name                                              a replaced or diskless machine leaves nodes of its name
//      a. the node of the member that has the name now     behind
//      b. the nodes that are not down                      for clusters without members
//      c. the newest node
//   3. a shorter beginning of an id                        "db" is a name first
std::vector<std::string> resolve_node(std::span<const NamedNode> nodes, const NodeWord& word);

}  // namespace steppe::model
