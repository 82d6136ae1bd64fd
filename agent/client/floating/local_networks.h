#pragma once

#include <vector>

#include "agent/client/floating/protocol/frames.h"
#include "init/sys/kernel/rtnetlink.h"

namespace steppe::schema {
class Node;
}

// The Ethernet networks on which a node can hold a floating address.
namespace steppe::floating {

struct LocalNetwork {
  int link = 0;
  Card card = {};
  kernel::IpAddress own;
  kernel::IpPrefix subnet;
  bool has_carrier = false;
};

struct HostNetworks {
  std::vector<LocalNetwork> networks;
  std::vector<Card> cards;  // of the links that lead to other hosts. Linux answers ARP on each of them.

  // Returns at most kMaxOtherCards.
  std::vector<Card> cards_beside(const Card& card) const;

  // Prefers one with a carrier. The error says why the node cannot hold the address.
  Result<LocalNetwork> network_for(const kernel::IpAddress& address) const;
};

// Leaves out bridges that lead only to containers and guests. Pure.
HostNetworks host_networks(const std::vector<kernel::NetworkLink>& links,
                           const std::vector<kernel::LinkAddress>& addresses, const std::vector<kernel::Route>& routes);
// The same of this host. Blocks.
Result<HostNetworks> read_host_networks();

// Keeps model::kFloatingSubnetsAttribute up to date, and returns whether it has changed. Blocks.
bool note_subnets(schema::Node& node);

}  // namespace steppe::floating
