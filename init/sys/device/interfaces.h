#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::device {

struct InterfaceAddress {
  std::string text;   // "10.0.0.5", "fe80::1"
  uint8_t prefix = 0;
  bool ipv6 = false, link_local = false;
};

struct Interface {
  std::string name;
  bool up = false, loopback = false;
  std::vector<InterfaceAddress> addresses;  // IPv4 first, in the kernel's order
  uint32_t index = 0;
  uint32_t flags = 0;    // IFF_UP and the others of netdevice(7)
  std::string hardware;  // "02:00:5e:10:00:01"; empty: it has none
  // These two are set by enumerate_with_routes() alone.
  uint32_t mtu = 0;
  bool default_route = false;
};

// The network interfaces of our network namespace, by name.
Result<std::vector<Interface>> enumerate_interfaces();

// The same, with each one's MTU and with the one that has the default route: that of IPv4, or without one that of IPv6.
Result<std::vector<Interface>> enumerate_with_routes();

// The Landlock ABI that the kernel offers; 0: none.
int landlock_version();

}  // namespace steppe::device
