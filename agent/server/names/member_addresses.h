#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/schema/ports.pb.h"
#include "agent/state/store.h"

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

// The nodes that run the ingress and cannot mark its connections: one without a filter, an edge node, or any if
// Caddy is not on a bridge.
std::set<NodeId> nodes_of_unmarked_ingress(const state::Snapshot& snapshot);

}  // namespace steppe::server
