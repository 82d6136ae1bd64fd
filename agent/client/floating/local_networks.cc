#include "agent/client/floating/local_networks.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/schema/node.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::floating {
namespace {

bool leads_to_other_hosts(const kernel::NetworkLink& link, const std::vector<kernel::NetworkLink>& all) {
  if (link.kind != "bridge") return !link.loopback && link.kind != "dummy";

  return std::ranges::any_of(all, [&](const kernel::NetworkLink& port) {
    return port.master == link.index && port.kind != "veth" && port.kind != "tun";
  });
}

// The bridge answers in its place.
bool is_bridge_port(const kernel::NetworkLink& link, const std::vector<kernel::NetworkLink>& all) {
  const auto master = std::ranges::find(all, link.master, &kernel::NetworkLink::index);
  return master != all.end() && master->kind == "bridge";
}

// DHCPv6 gives an address without its network, which a router advertises as a route.
bool lacks_subnet(const kernel::LinkAddress& one) {
  return one.prefix.length == 128 && model::may_float(one.prefix.address);
}

kernel::IpPrefix subnet_of(const kernel::LinkAddress& one, const std::vector<kernel::Route>& routes) {
  for (const kernel::Route& route : routes) {
    const bool is_on_link = route.link == one.link && route.gateway.size == 0 && route.destination.length % 128 != 0;
    if (lacks_subnet(one) && is_on_link && route.destination.contains(one.prefix.address)) return route.destination;
  }
  return {model::first_address(one.prefix), one.prefix.length};
}

}  // namespace

std::vector<Card> HostNetworks::cards_beside(const Card& card) const {
  std::vector<Card> others = cards;
  std::erase(others, card);
  others.resize(std::min(others.size(), kMaxOtherCards));
  return others;
}

Result<LocalNetwork> HostNetworks::network_for(const kernel::IpAddress& address) const {
  if (std::ranges::contains(networks, address, &LocalNetwork::own))
    return Error(Code::kExists, "it is the node's own address");

  const char* cause = "the node has no address on that network";
  for (const LocalNetwork& network : networks) {
    if (!network.subnet.contains(address)) continue;
    if (network.has_carrier) return network;
    cause = "the node's link to that network is down";
  }
  return Error(Code::kUnavailable, cause);
}

HostNetworks host_networks(const std::vector<kernel::NetworkLink>& links,
                           const std::vector<kernel::LinkAddress>& addresses,
                           const std::vector<kernel::Route>& routes) {
  HostNetworks host;
  for (const kernel::NetworkLink& link : links) {
    const std::optional<Card> card = parse_card(link.address);
    if (!card || !leads_to_other_hosts(link, links)) continue;

    // A bond that balances its load answers with its members' own addresses.
    for (const std::optional<Card>& one : {card, parse_card(link.permanent_address)}) {
      if (one && !is_bridge_port(link, links) && !std::ranges::contains(host.cards, *one)) host.cards.push_back(*one);
    }

    for (const kernel::LinkAddress& one : addresses) {
      if (one.link != link.index || one.tentative || !model::may_float(one.prefix.address)) continue;

      const kernel::IpPrefix subnet = subnet_of(one, routes);
      if (subnet.length < 8 * subnet.address.size)
        host.networks.push_back({link.index, *card, one.prefix.address, subnet, link.carrier});
    }
  }
  return host;
}

Result<HostNetworks> read_host_networks() {
  STEPPE_TRY(kernel::RouteSocket routing, kernel::RouteSocket::open());
  STEPPE_TRY(const auto links, routing.links());
  STEPPE_TRY(const auto addresses, routing.addresses());

  std::vector<kernel::Route> routes;
  if (std::ranges::any_of(addresses, lacks_subnet)) routes = or_default(routing.routes());
  return host_networks(links, addresses, routes);
}

bool note_subnets(schema::Node& node) {
  if (::geteuid() != 0) return false;
  const Result<HostNetworks> host = read_host_networks();
  if (!host.ok()) return false;

  std::set<std::string> subnets;
  for (const LocalNetwork& network : host->networks) subnets.insert(network.subnet.text());
  if (subnets.empty()) return node.mutable_attributes()->erase(model::kFloatingSubnetsAttribute) != 0;

  (*node.mutable_attributes())[model::kOwnPortsAttribute] = "1";
  const std::string list = join({subnets.begin(), subnets.end()}, ",");
  return std::exchange((*node.mutable_attributes())[model::kFloatingSubnetsAttribute], list) != list;
}

}  // namespace steppe::floating
