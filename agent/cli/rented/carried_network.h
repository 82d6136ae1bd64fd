#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/rtnetlink.h"

// Turns the network of the running system into a machine's `network` block.
namespace steppe::rented {

struct LiveAddress {
  // A leased address came by DHCP or a router advertisement. A temporary one is IPv6's privacy address (RFC 8981).
  enum class Origin : uint8_t { kFixed, kLeased, kTemporary };

  int link = 0;
  kernel::IpPrefix prefix;
  Origin origin = Origin::kFixed;
};

struct LiveNetwork {
  std::vector<kernel::NetworkLink> links;
  std::vector<LiveAddress> addresses;  // without those of loopback and link scope
  std::vector<kernel::Route> routes;
  std::vector<std::string> resolver_files;  // texts in the form of resolv.conf(5), the preferred one first
};

// Blocks.
Result<LiveNetwork> read_live_network();

struct CarriedNetwork {
  std::string document;  // a whole steppe.hcl
  std::vector<std::string> cards;  // are those that it configures, by their present names
  std::vector<std::string> warnings;
};

// Cards are found by their MAC addresses. Every address becomes a fixed one, because some providers serve DHCP only to
// their rescue system; a card with a lease also asks by DHCP. kUnsupported if the default route does not lead over one
// card, and kNotFound if no card has an address. Pure.
Result<CarriedNetwork> carry_network(const LiveNetwork& live);

}  // namespace steppe::rented
