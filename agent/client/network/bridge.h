#pragma once

#include <set>
#include <string>

#include "agent/client/network/attachment.h"
#include "init/sys/kernel/rtnetlink.h"

namespace steppe::network {

struct BridgeSettings {
  std::string name;
  kernel::IpPrefix ipv4, ipv6;  // subnets; size 0: none
  bool hairpin = false;         // a namespace reaches its own mapped ports
  bool routable = false;        // other hosts may send to its addresses, and not only to mapped ports
};

// The address `number` of a subnet; 1 is the bridge's own.
kernel::IpAddress address_in(const kernel::IpPrefix& subnet, uint32_t number);

// The bridge's IPv6 subnet. If none is configured, a unique local one (RFC 4193) for the namespaces that want IPv6.
kernel::IpPrefix ipv6_subnet_of(const BridgeSettings& bridge);
// Enters that subnet into the settings of the attachment's bridge, if it is the first to use it. Returns whether it is.
bool note_ipv6_use(std::vector<BridgeSettings>& bridges, const Attachment& attachment);

// The subnet that the bridge has already; else the first of 172.17.0.0/16 to 172.31.0.0/16 that overlaps neither `taken`
// nor a route of the host. Blocks.
Result<kernel::IpPrefix> choose_subnet(const std::string& bridge, const kernel::IpPrefix& taken);

// The name of the host's end of a namespace's link.
std::string veth_name(const Attachment& attachment);

// One Linux bridge and its addresses. Calls that take a socket block. One thread at a time.
class TaskBridge {
 public:
  explicit TaskBridge(BridgeSettings settings) : settings_(std::move(settings)) {}
  const BridgeSettings& settings() const { return settings_; }

  bool exists() const;
  // Makes the bridge or adopts one of its name, and turns forwarding on.
  Result<> bring_up(kernel::RouteSocket& host);

  // Addresses are given in turn, so that none is used again while the kernel still takes its last link down.
  Result<> take_address(Attachment& attachment);
  // Gives it the addresses of `last` if they are free, out of turn. Requires that disconnect() has removed its link.
  bool take_address_of(const Attachment& last, Attachment& attachment);
  // Gives an attachment with an IPv4 address the IPv6 address that it wants, unless the host has IPv6 turned off.
  Result<> provide_ipv6(kernel::RouteSocket& host, Attachment& attachment) const;
  // The highest free IPv4 address, out of turn.
  Result<> borrow_address(Attachment& attachment);
  void note_address(const Attachment& attachment) { used_.insert(attachment.ipv4.bytes); }
  void free_address(const Attachment& attachment) { used_.erase(attachment.ipv4.bytes); }

  // A veth pair whose one end is born in the namespace: moving it there would take 15 ms.
  Result<> connect(kernel::RouteSocket& host, const Attachment& attachment);
  // Removes that pair now. It would otherwise go some time after its namespace.
  static Result<> disconnect(kernel::RouteSocket& host, const Attachment& attachment);
  // Its own addresses.
  std::vector<kernel::IpAddress> gateways() const;

 private:
  BridgeSettings settings_;
  uint32_t mtu_ = 1500, last_ = 1;
  std::set<std::array<uint8_t, 16>> used_;
};

}  // namespace steppe::network
