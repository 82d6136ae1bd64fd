#include "init/sys/floating/lent_address.h"

#include <sys/socket.h>

#include "init/sys/kernel/netlink.h"

namespace steppe::kernel {
namespace {

uint8_t full_length(const IpAddress& address) { return address.size == 4 ? 32 : 128; }

}  // namespace

Result<> lend_address(int link, const IpAddress& address, std::chrono::seconds lifetime) {
  const bool is_ipv4 = address.size == 4;
  ifaddrmsg body{};
  body.ifa_family = is_ipv4 ? AF_INET : AF_INET6;
  body.ifa_prefixlen = full_length(address);
  body.ifa_scope = is_ipv4 ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE;
  body.ifa_index = static_cast<uint32_t>(link);
  ifa_cacheinfo times{};
  times.ifa_valid = static_cast<uint32_t>(lifetime.count());

  netlink::Message message = netlink::begin(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, body);
  netlink::address(message, IFA_LOCAL, address);
  netlink::address(message, IFA_ADDRESS, address);
  netlink::number<uint32_t>(message, IFA_FLAGS, is_ipv4 ? IFA_F_NOPREFIXROUTE : IFA_F_NOPREFIXROUTE | IFA_F_NODAD);
  netlink::number(message, IFA_RT_PRIORITY, netlink::kLentAddressMetric);
  netlink::attribute(message, IFA_CACHEINFO, &times, sizeof times);

  STEPPE_TRY(netlink::Socket routing, netlink::Socket::open(NETLINK_ROUTE));
  return routing.ask(std::move(message), "add the address " + address.text());
}

Result<std::vector<int>> links_with_lent(const IpAddress& address) {
  std::vector<int> links;
  const auto note = [&](ByteView body) {
    ifaddrmsg info{};
    if (body.size() < sizeof info) return;
    std::memcpy(&info, body.data(), sizeof info);

    const netlink::Attributes have(body.subspan(NLMSG_ALIGN(sizeof info)));
    if (have.value(IFA_RT_PRIORITY) == netlink::kLentAddressMetric && have.ip(IFA_ADDRESS) == address)
      links.push_back(static_cast<int>(info.ifa_index));
  };

  STEPPE_TRY(netlink::Socket routing, netlink::Socket::open(NETLINK_ROUTE));
  STEPPE_TRY_VOID(routing.dump(netlink::begin(RTM_GETADDR, NLM_F_DUMP, ifaddrmsg{}), "list the addresses", note));
  return links;
}

Result<> withdraw_lent(const IpAddress& address) {
  STEPPE_TRY(const std::vector<int> links, links_with_lent(address));
  STEPPE_TRY(RouteSocket routing, RouteSocket::open());
  for (const int link : links) STEPPE_TRY_VOID(routing.remove_address(link, {address, full_length(address)}));
  return {};
}

}  // namespace steppe::kernel
