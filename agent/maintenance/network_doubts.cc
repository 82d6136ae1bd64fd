#include "agent/maintenance/network_doubts.h"

#include <net/if.h>

#include <algorithm>
#include <format>

#include "init/io/host_address.h"
#include "init/machine/join_token.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::maintenance {
namespace {

using kernel::IpAddress;
using kernel::IpPrefix;
using Doubts = std::vector<std::string>;

bool is_within(std::string_view network, const IpAddress& address) {
  return IpPrefix::parse(network)->contains(address);
}

bool is_host_address(const IpPrefix& own) {
  for (const std::string_view reserved : {"0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3", "::/127", "ff00::/8"}) {
    if (is_within(reserved, own.address)) return false;
  }
  if (own.address.size != 4 || own.length > 30) return true;  // RFC 3021 gives both addresses of a /31 to hosts.

  uint32_t number = 0;
  for (size_t at = 0; at < 4; ++at) number = number << 8U | own.address.bytes[at];
  const uint32_t host_bits = UINT32_MAX >> own.length;
  return (number & host_bits) != 0 && (number & host_bits) != host_bits;
}

// A name stands as an address of size 0.
std::vector<IpAddress> servers_to_join(const schema::SetupRequest& request) {
  std::vector<IpAddress> servers;
  const machine::JoinToken token = machine::JoinToken::parse(request.join_token()).value_or(machine::JoinToken());
  for (const std::string& address : token.addresses) {
    const std::string host = io::HostAddress::parse(address, 1).value_or(io::HostAddress()).host;
    servers.push_back(IpAddress::parse(host).value_or(IpAddress()));
  }
  return servers;
}

void doubt_gateway(const IpPrefix& own, const IpAddress& gateway, Doubts& doubts) {
  // Providers give a rented server one address alone, and a gateway outside it.
  const bool is_alone = own.length == own.address.size * 8;
  if (gateway == own.address) doubts.emplace_back("The gateway is the machine's own address.");
  else if (!own.contains(gateway) && !is_alone && !is_within("fe80::/10", gateway))
    doubts.push_back(std::format("The gateway {} is outside the network of {}.", gateway.text(), own.text()));
  else if (!is_host_address({gateway, own.length}))
    doubts.push_back(std::format("The gateway {} is not the address of a host.", gateway.text()));
}

void doubt_servers(const schema::SetupRequest& request, const IpPrefix& own, Doubts& doubts) {
  const auto is_cut_off = [&](const IpAddress& other) {
    if (other.size == 0) return request.dns().empty();
    return request.gateway().empty() && !own.contains(other);
  };

  if (const Result<IpAddress> dns = IpAddress::parse(request.dns()); dns.ok() && is_cut_off(*dns))
    doubts.push_back(std::format("The DNS server {} cannot be reached without a gateway.", dns->text()));

  const std::vector<IpAddress> servers = servers_to_join(request);
  if (!servers.empty() && std::ranges::all_of(servers, is_cut_off))
    doubts.push_back(std::format("The cluster's servers cannot be reached without a {}.",
                                 servers[0].size == 0 ? "DNS server" : "gateway"));
  if (std::ranges::contains(servers, own.address))
    doubts.push_back(std::format("{} is the address of one of the cluster's servers.", own.address.text()));
}

void doubt_card(const device::Interface& card, const IpPrefix& own, Doubts& doubts) {
  if ((card.flags & IFF_RUNNING) == 0) doubts.push_back(std::format("{} has no link.", card.name));

  std::string present;
  for (const device::InterfaceAddress& address : card.addresses) {
    const IpPrefix network{IpAddress::parse(address.text).value_or(IpAddress()), address.prefix};
    if (network.contains(own.address) || own.contains(network.address)) return;
    if (!address.link_local && network.address.size == own.address.size) present = network.text();
  }

  if (!present.empty())
    doubts.push_back(
        std::format("{} now has {}, and {} is in another network.", card.name, present, own.address.text()));
}

}  // namespace

Doubts network_doubts(const schema::SetupRequest& request, const std::vector<device::Interface>& cards,
                      const std::string& browser) {
  Doubts doubts;
  const Result<IpPrefix> own = IpPrefix::parse(request.address());
  if (!own.ok()) return doubts;

  if (!is_host_address(*own)) doubts.push_back(std::format("{} is not the address of a host.", own->text()));
  if (own->address.text() == browser) doubts.push_back(std::format("{} is the address of your computer.", browser));
  if (const Result<IpAddress> gateway = IpAddress::parse(request.gateway()); gateway.ok())
    doubt_gateway(*own, *gateway, doubts);
  doubt_servers(request, *own, doubts);

  // A Wi-Fi card has no link before the restart, and a card's own network says nothing about a VLAN or a bond.
  if (!request.vlan().empty() || !request.bond().empty()) return doubts;
  const auto card = std::ranges::find(cards, request.link(), &device::Interface::hardware);
  if (card != cards.end() && request.wifi_name().empty()) doubt_card(*card, *own, doubts);
  return doubts;
}

}  // namespace steppe::maintenance
