#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/ip_prefix.h"
#include "init/sys/kernel/netlink_socket.h"

namespace steppe::kernel {

struct NetworkLink {
  int index = 0;
  std::string name;     // at most 15 bytes
  std::string kind;     // "vlan", "bond", "bridge", ...; "" for a device of its own
  std::string address;  // "02:00:5e:10:00:01"; "" where it has none
  std::string permanent_address;  // the card's own, whatever `address` is: a bond gives its members its own; "" where the kernel knows none
  uint32_t mtu = 0;
  int master = 0;        // index of the bond or bridge that it belongs to; 0: none
  bool up = false;       // asked to be up
  bool carrier = false;  // and able to carry packets
  bool loopback = false;
};

struct LinkAddress {
  int link = 0;
  IpPrefix prefix;
  bool tentative = false;  // IPv6: still being checked for duplicates
};

struct Route {
  IpPrefix destination;  // "0.0.0.0/0" or "::/0" is the default route
  IpAddress gateway;     // size 0: on the link itself
  int link = 0;          // index; 0: the kernel finds it by the gateway
  uint32_t metric = 0;   // lower wins; 0: the kernel's choice
  uint32_t mtu = 0;      // is only read; 0: that of its link
  uint32_t table = 0;    // 0: the main table
  bool operator==(const Route&) const = default;
};

// Has the kernel look for a route in a table, as ip-rule(8) describes.
struct RoutingRule {
  uint32_t priority = 0;  // lower comes first; the kernel's own rule for the main table has 32766
  uint32_t table = 0;     // 0: the main table
  bool skips_default_routes = false;
};

using HardwareAddress = std::array<uint8_t, 6>;

// A pair of links: one here, up and on a bridge; its peer down, in another network namespace.
struct Veth {
  std::string name;
  int master = 0;
  uint32_t mtu = 1500;
  std::string peer_name;
  int peer_namespace = -1;  // a descriptor
  HardwareAddress peer_address{};
};

enum class BondMode : uint8_t { kRoundRobin = 0, kActiveBackup = 1, kXor = 2, kBroadcast = 3, kLacp = 4, kTlb = 5, kAlb = 6 };
enum class BondHash : uint8_t { kLayer2 = 0, kLayer34 = 1, kLayer23 = 2 };  // xmit_hash_policy
struct BondTiming {
  bool fast_lacp = false;    // asks the switch for a packet each second, not every 30
  uint32_t up_delay_ms = 0;  // a member is used once it has had a carrier for this long
  bool operator==(const BondTiming&) const = default;
};

// The network configuration of the namespace in which it was opened, by rtnetlink(7). Changes need CAP_NET_ADMIN there.
// Errors carry the kernel's own words where it has any (extended acknowledgements). What is already as asked is no error.
// Calls block for as long as the kernel takes. One thread at a time.
class RouteSocket {
 public:
  static Result<RouteSocket> open();

  Result<std::vector<NetworkLink>> links();  // by index
  Result<> set_up(int link, bool up);
  Result<> set_mtu(int link, uint32_t mtu);
  Result<> set_name(int link, const std::string& name);  // also while it is up, since Linux 6.2
  Result<> add_vlan(const std::string& name, int parent, uint16_t id);  // id 1..4094 (IEEE 802.1Q)
  Result<> add_bond(const std::string& name, BondMode mode, BondHash hash = {}, BondTiming timing = {});  // carrier looked at every 100 ms
  Result<> set_bond_primary(int bond, int member);  // which carries the traffic whenever it has a carrier
  // Without an address of its own, a bridge's would change with its ports.
  Result<> add_bridge(const std::string& name, const HardwareAddress& own);
  Result<> add_veth(const Veth& veth);
  Result<> set_hairpin(int link);  // its bridge may send a frame back where it came from
  // Of a bond or bridge; 0 takes it out. A bond takes only links that are down.
  Result<> set_master(int link, int master);
  Result<> remove_link(int link);

  Result<std::vector<LinkAddress>> addresses();  // by link, then as the kernel lists them
  Result<> add_address(int link, const IpPrefix& prefix);
  Result<> remove_address(int link, const IpPrefix& prefix);

  Result<std::vector<Route>> routes(uint32_t table = 0);  // unicast; 0: the main table
  Result<> add_route(const Route& route);  // A gateway outside the networks of `route.link` is reached on that link.
  Result<> remove_route(const Route& route);

  // Both are for IPv4 and, if the kernel has it, IPv6.
  Result<> add_rule(const RoutingRule& rule);
  Result<> remove_rule(const RoutingRule& rule);

 private:
  explicit RouteSocket(netlink::Socket socket) : socket_(std::move(socket)) {}
  Result<> ask(std::vector<std::byte> message, std::string_view what);
  template <class Each>
  Result<> dump(uint16_t type, uint8_t family, std::string_view what, Each each);
  netlink::Socket socket_;
};

// A non-blocking descriptor that is readable whenever a link, address or route changed. What can be read from it is for
// throwing away; ENOBUFS there means that some was.
Result<Fd> watch_network();

}  // namespace steppe::kernel
