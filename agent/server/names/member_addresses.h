#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/schema/ports.pb.h"
#include "agent/state/store.h"

namespace steppe::schema {
class Node;
}

namespace steppe::server {

// Derives the addresses of PortRules. A node that is down stays a member, since its tasks may run on. Edge nodes are
// left out, since their addresses are of other sites. Pure.
class MemberAddresses {
 public:
  explicit MemberAddresses(const state::Snapshot& snapshot);

  // Returns whether write() may now give another result.
  bool applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);
  void write(const state::Snapshot& snapshot, schema::PortRules& rules) const;

 private:
  struct Member {
    std::set<std::string> addresses;
    bool guards = false;
    bool operator==(const Member&) const = default;
  };

  bool read_node(const state::Snapshot& snapshot, const NodeId& id);

  std::map<NodeId, Member> members_;
};

// The node's advertised, `network_interface` and `host_network` addresses.
std::set<std::string> own_addresses_of(const schema::Node& node);

// The nodes that run the ingress, and are not known by its mark as members.
struct IngressNodes {
  std::set<NodeId> unmarked;  // The node has no filter, or Caddy is not on a bridge.
  std::set<NodeId> on_edge;  // It marks, and is no member.
};
IngressNodes unusual_ingress_nodes(const state::Snapshot& snapshot);

}  // namespace steppe::server
