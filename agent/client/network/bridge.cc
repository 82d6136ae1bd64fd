#include "agent/client/network/bridge.h"

#include <net/if.h>

#include <algorithm>
#include <format>

#include "agent/client/network/forwarding.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

using kernel::IpAddress;
using kernel::IpPrefix;

int link_index(const std::string& name) { return static_cast<int>(::if_nametoindex(name.c_str())); }

// As Docker makes them: neighbours' ARP caches stay right when an address is used again.
std::array<uint8_t, 6> hardware_address(const IpAddress& ip) {
  return {0x02, 0x42, ip.bytes[0], ip.bytes[1], ip.bytes[2], ip.bytes[3]};
}

bool overlap(const IpPrefix& a, const IpPrefix& b) { return a.contains(b.address) || b.contains(a.address); }

uint32_t usable_addresses(const IpPrefix& subnet) {
  return (1U << std::min(subnet.address.size * 8 - subnet.length, 24)) - 2;
}

Result<> configure_inside(const BridgeSettings& bridge, const Attachment& attachment) {
  STEPPE_TRY(kernel::RouteSocket inside, kernel::RouteSocket::open());
  const int link = link_index(kInterface);
  // Nobody else has the address, and checking would keep it unusable for a second. A kernel may lack IPv6.
  (void)kernel::set_sysctl(
      std::format("net/ipv6/conf/{}/{}", kInterface, attachment.ipv6.size == 0 ? "disable_ipv6" : "accept_dad"),
      attachment.ipv6.size == 0 ? "1" : "0");
  // Queries to 127.0.0.11 leave by this link (closed_namespaces.cc).
  if (attachment.spec.member.is_like_docker)
    STEPPE_TRY_VOID(kernel::set_sysctl(std::format("net/ipv4/conf/{}/route_localnet", kInterface), "1"));
  STEPPE_TRY_VOID(inside.set_up(link, true));
  for (const auto& [own, subnet] :
       {std::pair(attachment.ipv4, bridge.ipv4), std::pair(attachment.ipv6, ipv6_subnet_of(bridge))}) {
    if (own.size == 0) continue;
    STEPPE_TRY_VOID(inside.add_address(link, {own, subnet.length}));
    // Without a route, a connection to the outside fails at once. Answers at a mapped port need one.
    if (attachment.spec.member.is_internal && attachment.spec.ports.empty()) continue;
    STEPPE_TRY_VOID(
        inside.add_route({.destination = {{.size = own.size}, 0}, .gateway = address_in(subnet, 1), .link = link}));
  }
  return {};
}

// `name` is below net/ipv6/conf. A kernel without IPv6 has no value.
bool has_ipv6_setting(const std::string& name, std::string_view value) {
  return trim(kernel::read_host_file("/proc/sys/net/ipv6/conf/" + name).value_or("")) == value;
}

// With accept_ra = 1, the kernel drops a link's advertised routes when forwarding is turned on.
Result<> keep_advertised_routes(kernel::RouteSocket& host) {
  STEPPE_TRY(const auto links, host.links());
  std::vector<std::string> names{"default"};
  for (const kernel::NetworkLink& link : links) names.push_back(link.name);

  for (const std::string& name : names) {
    if (!has_ipv6_setting(name + "/accept_ra", "1") || !has_ipv6_setting(name + "/forwarding", "0")) continue;
    const Result<> set = kernel::set_sysctl(std::format("net/ipv6/conf/{}/accept_ra", name), "2");
    if (!set.ok() && link_index(name) != 0) return set.error();
  }
  return {};
}

Result<> route_ipv6(kernel::RouteSocket& host, const BridgeSettings& bridge) {
  const IpPrefix subnet = ipv6_subnet_of(bridge);
  STEPPE_TRY_VOID(kernel::set_sysctl(std::format("net/ipv6/conf/{}/accept_dad", bridge.name), "0"));
  STEPPE_TRY_VOID(host.add_address(link_index(bridge.name), {address_in(subnet, 1), subnet.length}));
  return turn_on_forwarding(host, IpFamily::kIpv6);
}

}  // namespace

IpPrefix ipv6_subnet_of(const BridgeSettings& bridge) {
  if (bridge.ipv6.address.size != 0) return bridge.ipv6;
  const auto& ipv4 = bridge.ipv4.address.bytes;
  return {{16, {0xfd, 0x73, 0x74, 0x65, ipv4[0], ipv4[1], ipv4[2], ipv4[3]}}, 64};
}

bool note_ipv6_use(std::vector<BridgeSettings>& bridges, const Attachment& attachment) {
  for (BridgeSettings& bridge : bridges) {
    if (bridge.ipv6.address.size != 0 || attachment.ipv6.size == 0 || !ipv6_subnet_of(bridge).contains(attachment.ipv6))
      continue;
    bridge.ipv6 = ipv6_subnet_of(bridge);
    return true;
  }
  return false;
}

IpAddress address_in(const IpPrefix& subnet, uint32_t number) {
  IpAddress out = subnet.address;
  for (int i = out.size - 1; i >= 0; --i, number >>= 8) {
    const auto network = static_cast<uint8_t>(0xff00 >> std::clamp(subnet.length - 8 * i, 0, 8));
    out.bytes[i] = static_cast<uint8_t>((out.bytes[i] & network) | (number & ~network));
  }
  return out;
}

Result<IpPrefix> choose_subnet(const std::string& bridge, const IpPrefix& taken) {
  STEPPE_TRY(kernel::RouteSocket host, kernel::RouteSocket::open());
  STEPPE_TRY(const auto addresses, host.addresses());
  STEPPE_TRY(const auto routes, host.routes());
  const int own = link_index(bridge);
  std::vector<IpPrefix> in_use = {taken};
  for (const kernel::LinkAddress& address : addresses) {
    if (address.link == own && address.prefix.address.size == 4)
      return IpPrefix{address_in(address.prefix, 0), address.prefix.length};
    in_use.push_back(address.prefix);
  }
  // Wider routes, such as a VPN's two halves of everything, are no neighbours to collide with.
  for (const kernel::Route& route : routes) {
    if (route.destination.length >= 12) in_use.push_back(route.destination);
  }
  for (uint8_t second = 17; second <= 31; ++second) {
    const IpPrefix subnet{{4, {172, second}}, 16};
    if (std::ranges::none_of(in_use, [&](const IpPrefix& other) { return overlap(subnet, other); })) return subnet;
  }
  return {Code::kUnsupported, "172.17.0.0 to 172.31.0.0 are all in use here: set bridge_subnet in plugin \"docker\""};
}

std::string veth_name(const Attachment& attachment) {
  return std::format("vethst{:x}", attachment.cookie & 0xffffffff);
}

bool TaskBridge::exists() const { return link_index(settings_.name) != 0; }

Result<> TaskBridge::bring_up(kernel::RouteSocket& host) {
  STEPPE_TRY(const auto links, host.links());
  STEPPE_TRY(const auto routes, host.routes());
  for (const kernel::NetworkLink& link : links) {
    if (link.name == settings_.name && link.kind != "bridge")
      return {Code::kInvalid, link.name + " exists and is no bridge"};
    // Packets that are too large for the way out would depend on ICMP getting through.
    for (const kernel::Route& route : routes) {
      if (route.destination.length != 0 || route.link != link.index) continue;
      mtu_ = std::clamp(route.mtu == 0 ? link.mtu : std::min(link.mtu, route.mtu), 1280U, mtu_);
    }
  }
  if (!exists()) STEPPE_TRY_VOID(host.add_bridge(settings_.name, hardware_address(address_in(settings_.ipv4, 1))));
  const int link = link_index(settings_.name);
  STEPPE_TRY_VOID(host.add_address(link, {address_in(settings_.ipv4, 1), settings_.ipv4.length}));
  // For mapped ports on 127.0.0.1. The firewall keeps the bridge from the host's own listeners there.
  STEPPE_TRY_VOID(kernel::set_sysctl(std::format("net/ipv4/conf/{}/route_localnet", settings_.name), "1"));
  STEPPE_TRY_VOID(turn_on_forwarding(host, IpFamily::kIpv4));
  // A task must not become the host's IPv6 router.
  (void)kernel::set_sysctl(std::format("net/ipv6/conf/{}/accept_ra", settings_.name), "0");
  if (settings_.ipv6.address.size != 0) STEPPE_TRY_VOID(route_ipv6(host, settings_));
  return host.set_up(link, true);
}

Result<> TaskBridge::take_address(Attachment& attachment) {
  const bool ipv6 = settings_.ipv6.address.size != 0;
  const uint32_t most =
      std::min(usable_addresses(settings_.ipv4), usable_addresses(ipv6 ? settings_.ipv6 : settings_.ipv4));
  for (uint32_t tried = 1; tried < most; ++tried) {
    last_ = last_ >= most ? 2 : last_ + 1;
    attachment.ipv4 = address_in(settings_.ipv4, last_);
    if (ipv6) attachment.ipv6 = address_in(settings_.ipv6, last_);
    if (used_.insert(attachment.ipv4.bytes).second) return {};
  }
  attachment.ipv4 = attachment.ipv6 = {};
  return {Code::kExhausted, std::format("all addresses of {} are in use", settings_.ipv4.text())};
}

bool TaskBridge::take_address_of(const Attachment& last, Attachment& attachment) {
  if (!used_.insert(last.ipv4.bytes).second) return false;

  attachment.ipv4 = last.ipv4;
  attachment.ipv6 = last.ipv6;
  return true;
}

Result<> TaskBridge::provide_ipv6(kernel::RouteSocket& host, Attachment& attachment) const {
  if (settings_.ipv6.address.size != 0) return {};
  attachment.ipv6 = {};
  if (!attachment.spec.wants_ipv6 || !has_ipv6_setting(settings_.name + "/disable_ipv6", "0")) return {};

  STEPPE_TRY_VOID(keep_advertised_routes(host));
  STEPPE_TRY_VOID(route_ipv6(host, settings_));
  attachment.ipv6 = ipv6_subnet_of(settings_).address;
  std::copy_n(attachment.ipv4.bytes.begin(), 4, attachment.ipv6.bytes.end() - 4);
  return {};
}

Result<> TaskBridge::borrow_address(Attachment& attachment) {
  for (uint32_t number = usable_addresses(settings_.ipv4); number > 1; --number) {
    const IpAddress address = address_in(settings_.ipv4, number);
    if (!used_.insert(address.bytes).second) continue;

    attachment.ipv4 = address;
    return {};
  }
  return {Code::kExhausted, std::format("all addresses of {} are in use", settings_.ipv4.text())};
}

std::vector<IpAddress> TaskBridge::gateways() const {
  std::vector<IpAddress> addresses;
  for (const IpPrefix& subnet : {settings_.ipv4, settings_.ipv6}) {
    if (subnet.address.size != 0) addresses.push_back(address_in(subnet, 1));
  }
  return addresses;
}

Result<> TaskBridge::disconnect(kernel::RouteSocket& host, const Attachment& attachment) {
  const int link = link_index(veth_name(attachment));
  return link == 0 ? Result<>() : host.remove_link(link);
}

Result<> TaskBridge::connect(kernel::RouteSocket& host, const Attachment& attachment) {
  const std::string name = veth_name(attachment);
  STEPPE_TRY_VOID(host.add_veth({.name = name,
                                 .master = link_index(settings_.name),
                                 .mtu = mtu_,
                                 .peer_name = kInterface,
                                 .peer_namespace = attachment.space.get(),
                                 .peer_address = hardware_address(attachment.ipv4)}));
  if (settings_.hairpin || attachment.spec.member.is_like_docker) STEPPE_TRY_VOID(host.set_hairpin(link_index(name)));
  return kernel::in_network_namespace(attachment.space, [&] { return configure_inside(settings_, attachment); });
}

}  // namespace steppe::network
