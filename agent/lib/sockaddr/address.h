#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/sys/device/interfaces.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::sockaddr {

// One address of one interface.
struct Address {
  kernel::IpPrefix prefix;
  device::Interface interface;  // without its addresses

  bool ipv6() const { return prefix.address.size == 16; }
  // "10.0.0.5/24"; without the length where that is the whole address.
  std::string text() const;
  // IFF_ bits, also for an interface that was described by `up` and `loopback` alone.
  uint32_t flags() const;
};
using Addresses = std::vector<Address>;

// In the kernel's order: by the interface's index, IPv4 before IPv6.
Addresses addresses_of(const std::vector<device::Interface>& machine);

// What `attr` and `join` give for a name such as "address" or "netmask". kInvalid for an unknown name.
Result<std::string> attribute(const Address& address, std::string_view name);

// `math`: "address" and "network" take a signed offset, "mask" a prefix length. kInvalid for anything else.
Result<Address> calculate(Address address, std::string_view operation, std::string_view operand);

}  // namespace steppe::sockaddr
