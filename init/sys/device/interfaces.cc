#include "init/sys/device/interfaces.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <map>
#include <optional>

#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/rtnetlink.h"

namespace steppe::device {
namespace {

uint8_t prefix_length(const uint8_t* mask, size_t size) {
  unsigned bits = 0;
  for (size_t i = 0; i < size; ++i) bits += static_cast<unsigned>(std::popcount(mask[i]));
  return static_cast<uint8_t>(bits);
}

void read_link(const sockaddr_ll& link, Interface& into) {
  into.index = static_cast<uint32_t>(link.sll_ifindex);
  const auto bytes = std::as_bytes(std::span(link.sll_addr)).first(std::min<size_t>(link.sll_halen, sizeof link.sll_addr));
  if (std::ranges::all_of(bytes, [](std::byte one) { return one == std::byte{0}; })) return;
  for (size_t i = 0; i < bytes.size(); ++i) into.hardware += (i == 0 ? "" : ":") + hex(bytes.subspan(i, 1));
}

// Where a table of /proc/net has a route's device, mask or prefix length, and metric.
struct RouteColumns {
  const char* path;
  size_t device, mask, metric;
};

// Of the default route with the lowest metric; empty without one. The kernel's rejecting routes of IPv6 name "lo".
std::string default_device(const RouteColumns& table) {
  const std::string text = kernel::read_host_file(table.path, Bytes::mib(16)).value_or("");
  std::string best, best_metric;
  for (const std::string_view line : split(text, '\n')) {
    std::vector<std::string_view> words;
    for (const std::string_view word : split(line, line.contains('\t') ? '\t' : ' ')) {
      if (!word.empty()) words.push_back(word);
    }
    if (words.size() < 10 || words[table.mask].find_first_not_of('0') != std::string_view::npos) continue;
    const std::string_view metric = words[table.metric];  // digits without a sign: the shorter one is the smaller
    const bool lower_metric = std::pair(metric.size(), metric) < std::pair(best_metric.size(), std::string_view(best_metric));
    if (words[table.device] == "lo" || words[table.device] == "*" || !(best.empty() || lower_metric)) continue;
    best = words[table.device];
    best_metric = metric;
  }
  return best;
}

// getifaddrs(3) also lists floating addresses. They have a full-length prefix, and RouteSocket leaves them out.
Result<> drop_floating_addresses(std::map<std::string, Interface>& found) {
  std::optional<std::vector<kernel::LinkAddress>> own;
  const auto is_single = [](const InterfaceAddress& address) { return address.prefix == (address.ipv6 ? 128 : 32); };
  const auto floats = [&](const InterfaceAddress& address) {
    const auto is_same = [&](const kernel::LinkAddress& one) { return one.prefix.address.text() == address.text; };
    return is_single(address) && std::ranges::none_of(*own, is_same);
  };

  for (auto& [name, one] : found) {
    if (one.loopback || std::ranges::none_of(one.addresses, is_single)) continue;
    if (!own) {
      STEPPE_TRY(kernel::RouteSocket routing, kernel::RouteSocket::open());
      STEPPE_TRY(own, routing.addresses());
    }
    std::erase_if(one.addresses, floats);
  }
  return {};
}

}  // namespace

Result<std::vector<Interface>> enumerate_interfaces() {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return Error::from_errno(errno, "list network interfaces");
  std::map<std::string, Interface> found;
  for (ifaddrs* entry = all; entry != nullptr; entry = entry->ifa_next) {
    Interface& one = found[entry->ifa_name];
    one.name = entry->ifa_name;
    one.up = (entry->ifa_flags & IFF_UP) != 0;
    one.loopback = (entry->ifa_flags & IFF_LOOPBACK) != 0;
    one.flags = entry->ifa_flags;
    if (entry->ifa_addr == nullptr) continue;
    if (entry->ifa_addr->sa_family == AF_PACKET) read_link(*reinterpret_cast<sockaddr_ll*>(entry->ifa_addr), one);
    char text[INET6_ADDRSTRLEN] = {};
    InterfaceAddress address;
    if (entry->ifa_addr->sa_family == AF_INET) {
      auto* v4 = reinterpret_cast<sockaddr_in*>(entry->ifa_addr);
      ::inet_ntop(AF_INET, &v4->sin_addr, text, sizeof text);
      auto* mask = reinterpret_cast<sockaddr_in*>(entry->ifa_netmask);
      if (mask != nullptr) address.prefix = prefix_length(reinterpret_cast<const uint8_t*>(&mask->sin_addr), 4);
      address.link_local = (ntohl(v4->sin_addr.s_addr) >> 16) == 0xa9fe;
    } else if (entry->ifa_addr->sa_family == AF_INET6) {
      auto* v6 = reinterpret_cast<sockaddr_in6*>(entry->ifa_addr);
      ::inet_ntop(AF_INET6, &v6->sin6_addr, text, sizeof text);
      auto* mask = reinterpret_cast<sockaddr_in6*>(entry->ifa_netmask);
      if (mask != nullptr) address.prefix = prefix_length(mask->sin6_addr.s6_addr, 16);
      address.ipv6 = true;
      address.link_local = IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr);
    } else {
      continue;
    }
    address.text = text;
    one.addresses.push_back(std::move(address));
  }
  ::freeifaddrs(all);
  STEPPE_TRY_VOID(drop_floating_addresses(found));
  std::vector<Interface> out;
  for (auto& [name, one] : found) {
    std::ranges::stable_sort(one.addresses, {}, &InterfaceAddress::ipv6);
    out.push_back(std::move(one));
  }
  return out;
}

Result<std::vector<Interface>> enumerate_with_routes() {
  STEPPE_TRY(std::vector<Interface> all, enumerate_interfaces());
  std::string routed = default_device({"/proc/net/route", 0, 7, 6});
  if (routed.empty()) routed = default_device({"/proc/net/ipv6_route", 9, 1, 5});
  const kernel::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  for (Interface& one : all) {
    one.default_route = one.name.substr(0, one.name.find(':')) == routed;  // "eth0:1" labels an address of eth0
    if (one.index == 0) one.index = ::if_nametoindex(one.name.c_str());
    ifreq request{};
    one.name.copy(request.ifr_name, sizeof request.ifr_name - 1);
    if (::ioctl(socket.get(), SIOCGIFMTU, &request) == 0) one.mtu = static_cast<uint32_t>(request.ifr_mtu);
  }
  return all;
}

int landlock_version() {
  constexpr unsigned kVersionFlag = 1;  // LANDLOCK_CREATE_RULESET_VERSION
  long version = ::syscall(SYS_landlock_create_ruleset, nullptr, 0, kVersionFlag);
  return version < 0 ? 0 : static_cast<int>(version);
}

}  // namespace steppe::device
