#include "init/sys/kernel/rtnetlink.h"

#include <linux/fib_rules.h>
#include <linux/if_link.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <format>
#include <string_view>

#include "init/sys/kernel/netlink.h"

namespace steppe::kernel {
namespace {

constexpr uint32_t kBondLookMs = 100;

using namespace netlink;

std::string hardware_address(std::span<const std::byte> bytes) {
  std::string out;
  for (std::byte part : bytes) out += std::format("{}{:02x}", out.empty() ? "" : ":", static_cast<unsigned>(part));
  return out;
}

uint8_t family_of(const IpAddress& ip) { return ip.size == 16 ? AF_INET6 : AF_INET; }

uint32_t table_number(uint32_t table) { return table == 0 ? uint32_t{RT_TABLE_MAIN} : table; }

}  // namespace

Result<RouteSocket> RouteSocket::open() {
  STEPPE_TRY(Socket socket, Socket::open(NETLINK_ROUTE));
  return RouteSocket(std::move(socket));
}

template <class Each>
Result<> RouteSocket::dump(uint16_t type, uint8_t family, std::string_view what, Each each) {
  // Each table's own body, as NETLINK_GET_STRICT_CHK asks for.
  Message message = type == RTM_GETLINK   ? begin(type, NLM_F_DUMP, ifinfomsg{.ifi_family = family})
                    : type == RTM_GETADDR ? begin(type, NLM_F_DUMP, ifaddrmsg{.ifa_family = family})
                                          : begin(type, NLM_F_DUMP, rtmsg{.rtm_family = family});
  return socket_.dump(std::move(message), what, each);
}

Result<> RouteSocket::ask(Message message, std::string_view what) { return socket_.ask(std::move(message), what); }

Result<std::vector<NetworkLink>> RouteSocket::links() {
  std::vector<NetworkLink> out;
  STEPPE_TRY_VOID(dump(RTM_GETLINK, AF_UNSPEC, "list the network links", [&](std::span<const std::byte> body) {
    if (body.size() < sizeof(ifinfomsg)) return;
    ifinfomsg info;
    std::memcpy(&info, body.data(), sizeof info);
    const Attributes have(body.subspan(NLMSG_ALIGN(sizeof info)));
    NetworkLink link;
    link.index = info.ifi_index;
    link.name = have.text(IFLA_IFNAME);
    link.kind = Attributes(have.find(IFLA_LINKINFO)).text(IFLA_INFO_KIND);
    link.address = hardware_address(have.find(IFLA_ADDRESS));
    link.permanent_address = hardware_address(have.find(IFLA_PERM_ADDRESS));
    link.mtu = have.value(IFLA_MTU);
    link.master = static_cast<int>(have.value(IFLA_MASTER));
    link.up = (info.ifi_flags & IFF_UP) != 0;
    link.carrier = link.up && have.value<uint8_t>(IFLA_CARRIER) != 0;
    link.loopback = (info.ifi_flags & IFF_LOOPBACK) != 0;
    out.push_back(std::move(link));
  }));
  std::ranges::sort(out, {}, &NetworkLink::index);
  return out;
}

Result<> RouteSocket::set_up(int link, bool up) {
  return ask(begin(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = link, .ifi_flags = up ? static_cast<unsigned>(IFF_UP) : 0U, .ifi_change = IFF_UP}),
             std::format("set link {} {}", link, up ? "up" : "down"));
}

Result<> RouteSocket::set_mtu(int link, uint32_t mtu) {
  Message message = begin(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = link});
  number(message, IFLA_MTU, mtu);
  return ask(std::move(message), std::format("set the MTU of link {} to {}", link, mtu));
}

Result<> RouteSocket::set_name(int link, const std::string& name) {
  Message message = begin(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = link});
  text(message, IFLA_IFNAME, name);
  return ask(std::move(message), std::format("rename link {} to {}", link, name));
}

Result<> RouteSocket::add_vlan(const std::string& name, int parent, uint16_t id) {
  Message message = begin(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, ifinfomsg{});
  number(message, IFLA_LINK, parent);
  text(message, IFLA_IFNAME, name);
  Nest info(message, IFLA_LINKINFO);
  text(message, IFLA_INFO_KIND, "vlan");
  Nest data(message, IFLA_INFO_DATA);
  number(message, IFLA_VLAN_ID, id);
  data.end();
  info.end();
  return ask(std::move(message), std::format("make VLAN {} with id {}", name, id));
}

Result<> RouteSocket::add_bond(const std::string& name, BondMode mode, BondHash hash, BondTiming timing) {
  Message message = begin(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, ifinfomsg{});
  text(message, IFLA_IFNAME, name);
  Nest info(message, IFLA_LINKINFO);
  text(message, IFLA_INFO_KIND, "bond");
  Nest data(message, IFLA_INFO_DATA);
  number(message, IFLA_BOND_MODE, static_cast<uint8_t>(mode));
  number(message, IFLA_BOND_XMIT_HASH_POLICY, static_cast<uint8_t>(hash));
  number(message, IFLA_BOND_MIIMON, kBondLookMs);
  if (timing.fast_lacp) number(message, IFLA_BOND_AD_LACP_RATE, uint8_t{1});
  if (timing.up_delay_ms != 0) number(message, IFLA_BOND_UPDELAY, timing.up_delay_ms);
  data.end();
  info.end();
  return ask(std::move(message), std::format("make bond {}", name));
}

Result<> RouteSocket::set_bond_primary(int bond, int member) {
  Message message = begin(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = bond});
  Nest info(message, IFLA_LINKINFO);
  text(message, IFLA_INFO_KIND, "bond");
  Nest data(message, IFLA_INFO_DATA);
  number(message, IFLA_BOND_PRIMARY, member);
  data.end();
  info.end();
  return ask(std::move(message), std::format("make link {} the primary of bond {}", member, bond));
}

Result<> RouteSocket::add_bridge(const std::string& name, const HardwareAddress& own) {
  Message message = begin(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, ifinfomsg{});
  text(message, IFLA_IFNAME, name);
  attribute(message, IFLA_ADDRESS, own.data(), own.size());
  Nest info(message, IFLA_LINKINFO);
  text(message, IFLA_INFO_KIND, "bridge");
  info.end();
  return ask(std::move(message), std::format("make bridge {}", name));
}

Result<> RouteSocket::add_veth(const Veth& veth) {
  Message message = begin(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, ifinfomsg{.ifi_flags = IFF_UP, .ifi_change = IFF_UP});
  text(message, IFLA_IFNAME, veth.name);
  number(message, IFLA_MASTER, veth.master);
  number(message, IFLA_MTU, veth.mtu);
  Nest info(message, IFLA_LINKINFO);
  text(message, IFLA_INFO_KIND, "veth");
  Nest data(message, IFLA_INFO_DATA);
  Nest peer(message, VETH_INFO_PEER);
  const ifinfomsg body{};
  put(message, &body, sizeof body);
  text(message, IFLA_IFNAME, veth.peer_name);
  number(message, IFLA_MTU, veth.mtu);
  number(message, IFLA_NET_NS_FD, veth.peer_namespace);
  attribute(message, IFLA_ADDRESS, veth.peer_address.data(), veth.peer_address.size());
  peer.end();
  data.end();
  info.end();
  return ask(std::move(message), std::format("make veth {}", veth.name));
}

Result<> RouteSocket::set_hairpin(int link) {
  Message message = begin(RTM_SETLINK, 0, ifinfomsg{.ifi_family = AF_BRIDGE, .ifi_index = link});
  Nest port(message, IFLA_PROTINFO | NLA_F_NESTED);
  number(message, IFLA_BRPORT_MODE, uint8_t{1});
  port.end();
  return ask(std::move(message), std::format("turn hairpin mode on for link {}", link));
}

Result<> RouteSocket::set_master(int link, int master) {
  Message message = begin(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = link});
  number(message, IFLA_MASTER, master);
  return ask(std::move(message), std::format("put link {} under link {}", link, master));
}

Result<> RouteSocket::remove_link(int link) { return ask(begin(RTM_DELLINK, 0, ifinfomsg{.ifi_index = link}), std::format("remove link {}", link)); }

Result<std::vector<LinkAddress>> RouteSocket::addresses() {
  std::vector<LinkAddress> out;
  STEPPE_TRY_VOID(dump(RTM_GETADDR, AF_UNSPEC, "list the network addresses", [&](std::span<const std::byte> body) {
    if (body.size() < sizeof(ifaddrmsg)) return;
    ifaddrmsg info;
    std::memcpy(&info, body.data(), sizeof info);
    const Attributes have(body.subspan(NLMSG_ALIGN(sizeof info)));
    if (have.value(IFA_RT_PRIORITY) == kLentAddressMetric) return;
    LinkAddress found;
    found.link = static_cast<int>(info.ifa_index);
    // On a point-to-point link IFA_ADDRESS is the other end's.
    found.prefix.address = have.ip(IFA_LOCAL);
    if (found.prefix.address.size == 0) found.prefix.address = have.ip(IFA_ADDRESS);
    found.prefix.length = info.ifa_prefixlen;
    found.tentative = (have.value(IFA_FLAGS, static_cast<uint32_t>(info.ifa_flags)) & IFA_F_TENTATIVE) != 0;
    if (found.prefix.address.size != 0) out.push_back(found);
  }));
  std::ranges::stable_sort(out, {}, &LinkAddress::link);
  return out;
}

Result<> RouteSocket::add_address(int link, const IpPrefix& prefix) {
  const uint8_t family = family_of(prefix.address);
  Message message = begin(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, ifaddrmsg{family, prefix.length, 0, 0, static_cast<uint32_t>(link)});
  address(message, IFA_LOCAL, prefix.address);
  address(message, IFA_ADDRESS, prefix.address);
  if (prefix.address.size == 4 && prefix.length < 31) {  // RFC 3021: none on a link of two
    IpAddress everyone = prefix.address;
    for (unsigned bit = prefix.length; bit < 32; ++bit) everyone.bytes[bit / 8] |= static_cast<uint8_t>(0x80u >> (bit % 8));
    address(message, IFA_BROADCAST, everyone);
  }
  return ask(std::move(message), std::format("add {} to link {}", prefix.text(), link));
}

Result<> RouteSocket::remove_address(int link, const IpPrefix& prefix) {
  Message message = begin(RTM_DELADDR, 0, ifaddrmsg{family_of(prefix.address), prefix.length, 0, 0, static_cast<uint32_t>(link)});
  address(message, IFA_LOCAL, prefix.address);
  Result<> done = ask(std::move(message), std::format("remove {} from link {}", prefix.text(), link));
  if (!done.ok() && done.error().sys_errno() == EADDRNOTAVAIL) return {};
  return done;
}

Result<std::vector<Route>> RouteSocket::routes(uint32_t table) {
  std::vector<Route> out;
  for (uint8_t family : {AF_INET, AF_INET6}) {
    Result<> done = dump(RTM_GETROUTE, family, "list the routes", [&](std::span<const std::byte> body) {
      if (body.size() < sizeof(rtmsg)) return;
      rtmsg info;
      std::memcpy(&info, body.data(), sizeof info);
      const Attributes have(body.subspan(NLMSG_ALIGN(sizeof info)));
      if (info.rtm_type != RTN_UNICAST || have.value(RTA_TABLE, static_cast<uint32_t>(info.rtm_table)) != table_number(table) || (info.rtm_flags & RTM_F_CLONED)) return;
      Route route;
      route.destination.address = have.ip(RTA_DST);
      route.destination.address.size = family == AF_INET ? 4 : 16;  // the default route has no RTA_DST
      route.destination.length = info.rtm_dst_len;
      route.gateway = have.ip(RTA_GATEWAY);
      route.link = static_cast<int>(have.value(RTA_OIF));
      route.metric = have.value(RTA_PRIORITY);
      route.mtu = Attributes(have.find(RTA_METRICS)).value(RTAX_MTU);
      route.table = table;
      out.push_back(route);
    });
    STEPPE_TRY_VOID(std::move(done));
  }
  return out;
}

namespace {

Message route_message(uint16_t type, uint16_t flags, const Route& route, unsigned next_hop_flags = 0) {
  rtmsg info{.rtm_flags = next_hop_flags};
  info.rtm_family = family_of(route.destination.address);
  info.rtm_dst_len = route.destination.length;
  info.rtm_table = RT_TABLE_MAIN;
  info.rtm_protocol = type == RTM_DELROUTE ? RTPROT_UNSPEC : RTPROT_STATIC;  // any: whoever set it
  info.rtm_scope = route.gateway.size == 0 && route.destination.address.size == 4 ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  info.rtm_type = RTN_UNICAST;
  Message message = begin(type, flags, info);
  if (route.destination.length != 0) address(message, RTA_DST, route.destination.address);
  if (route.gateway.size != 0) address(message, RTA_GATEWAY, route.gateway);
  if (route.link != 0) number(message, RTA_OIF, route.link);
  if (route.metric != 0) number(message, RTA_PRIORITY, route.metric);
  if (route.table != 0) number(message, RTA_TABLE, route.table);
  return message;
}

// `harmless` is the kernel's answer if all is as asked already.
Result<> change_rule(Socket& socket, uint16_t type, const RoutingRule& rule, int harmless) {
  for (const uint8_t family : {AF_INET, AF_INET6}) {
    const uint16_t flags = type == RTM_NEWRULE ? NLM_F_CREATE | NLM_F_EXCL : 0;
    Message message = begin(type, flags, fib_rule_hdr{.family = family, .action = FR_ACT_TO_TBL});
    number(message, FRA_PRIORITY, rule.priority);
    number(message, FRA_TABLE, table_number(rule.table));
    if (rule.skips_default_routes) number(message, FRA_SUPPRESS_PREFIXLEN, uint32_t{0});

    Result<> done = socket.ask(std::move(message), std::format("change the routing rule {}", rule.priority));
    if (!done.ok() && done.error().sys_errno() != harmless && done.error().sys_errno() != EAFNOSUPPORT) return done;
  }
  return {};
}

}  // namespace

Result<> RouteSocket::add_route(const Route& route) {
  const std::string what = std::format("add the route to {}{}", route.destination.text(), route.gateway.size != 0 ? " by " + route.gateway.text() : "");
  Result<> done = ask(route_message(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, route), what);
  if (done.ok() || route.gateway.size == 0 || route.link == 0) return done;

  // IPv4 answers the first, and IPv6 the second, when no route of the link leads to the gateway.
  if (const int why = done.error().sys_errno(); why != ENETUNREACH && why != EHOSTUNREACH) return done;
  return ask(route_message(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, route, RTNH_F_ONLINK), what);
}

Result<> RouteSocket::remove_route(const Route& route) {
  Result<> done = ask(route_message(RTM_DELROUTE, 0, route), std::format("remove the route to {}", route.destination.text()));
  if (!done.ok() && done.error().sys_errno() == ESRCH) return {};
  return done;
}

Result<> RouteSocket::add_rule(const RoutingRule& rule) { return change_rule(socket_, RTM_NEWRULE, rule, EEXIST); }
Result<> RouteSocket::remove_rule(const RoutingRule& rule) { return change_rule(socket_, RTM_DELRULE, rule, ENOENT); }

Result<Fd> watch_network() {
  Fd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
  if (!fd) return Error::from_errno(errno, "open a routing socket");
  sockaddr_nl groups{};
  groups.nl_family = AF_NETLINK;
  groups.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE;
  if (::bind(fd.get(), reinterpret_cast<const sockaddr*>(&groups), sizeof groups) != 0) return Error::from_errno(errno, "watch the network");
  return fd;
}

}  // namespace steppe::kernel
