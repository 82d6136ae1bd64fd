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
  void read_all(const state::Snapshot& snapshot);
  // The node has changed, or is gone.
  void read_node(const state::Snapshot& snapshot, const NodeId& id);
  // Brings text() up to date with the nodes that were read.
  void update(const std::string& ingress_node_id);

  // As prefixes, sorted, with spaces between.
  const std::string& text() const { return text_; }
  uint64_t version() const { return version_; }  // rises when text() changes

 private:
  struct Known {
    bool is_edge = false;
    std::set<std::string> prefixes;
    friend bool operator==(const Known&, const Known&) = default;
  };

  std::map<std::string, Known> nodes_;  // by id; only those with a public address
  std::string text_, ingress_node_id_;
  uint64_t version_ = 0;
  bool has_changed_ = false;
};

// Returns the /64 of a public IPv6 address, a public IPv4 address alone, and "" for any other text.
std::string public_network_of(const std::string& address);

}  // namespace steppe::ingress
