#pragma once

#include <string>
#include <vector>

#include "agent/client/network/guard_plan.h"
#include "init/sys/netfilter/nftables.h"

// The nftables tables of private ports (decision 0472). Pure.
//
// All tasks of a node leave it with the node's address. So the ingress's node marks the first packet of its connections
// with the hop limit 255, as RFC 5082 does for routers, and every node lowers that of all others to 128. A port for the
// ingress admits a marked packet from any such node, and so nothing changes when the ingress moves.
namespace steppe::network {

// The same for all agents of a host.
inline constexpr const char* kHopLimitTable = "steppe-hops";

// Each fills an empty table.
void add_hop_limit_rules(netfilter::Batch& batch);
// Of the family inet: judges connections before their destination is translated, and marks those of the ingress.
void add_guard_rules(const GuardPlan& plan, const std::vector<std::string>& bridges, netfilter::Batch& batch);
// Of the family bridge: judges tasks by their links, which they cannot forge.
void add_link_rules(const GuardPlan& plan, netfilter::Batch& batch);

}  // namespace steppe::network
