#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "agent/state/snapshot.h"

namespace steppe::ingress {

// The public networks that count as private for a private name, because nodes are in them. Edge nodes are of other
// sites, and count only while they run the ingress. Pure.
class NodePrefixes {
 public:
  // Decodes only the nodes that have changed.
  void update(const state::Snapshot& snapshot, const std::string& ingress_node_id);
  // As prefixes, sorted, with spaces between.
  const std::string& text() const { return text_; }
  uint64_t version() const { return version_; }  // rises when text() changes

 private:
  struct Known {
    uint64_t modify_index = 0;
    bool is_edge = false;
    std::set<std::string> prefixes;
  };

  std::map<std::string, Known> nodes_;  // by id
  std::string text_, ingress_node_id_;
  uint64_t version_ = 0, nodes_index_ = 0;
};

// Returns the /64 of a public IPv6 address, a public IPv4 address alone, and "" for any other text.
std::string public_network_of(const std::string& address);

}  // namespace steppe::ingress
