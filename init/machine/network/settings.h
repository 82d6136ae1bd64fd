#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "init/sys/kernel/ip_prefix.h"
#include "init/sys/kernel/rtnetlink.h"

namespace steppe::network {

inline constexpr size_t kMaxLinks = 64;       // settings of one machine
inline constexpr size_t kMaxServers = 8;      // DNS servers, search domains

// Which device of the machine is meant. Names change between kernels and slots; the hardware address does not. All that is
// given must match.
struct Match {
  std::string name;     // a pattern of '*' and '?'; "": any
  std::string address;  // "02:00:5e:10:00:01", lower case; "": any
  bool operator==(const Match&) const = default;
};

struct Vlan {
  std::string parent;  // a link's name
  uint16_t id = 0;     // 1..4094
  bool operator==(const Vlan&) const = default;
};

struct Bond {
  kernel::BondMode mode = kernel::BondMode::kActiveBackup;
  std::vector<Match> members;
  kernel::BondHash hash = {};
  kernel::BondTiming timing = {};
  std::optional<Match> primary = {};  // of `members`
  bool operator==(const Bond&) const = default;
};

struct Bridge {
  std::vector<Match> members;  // devices, or bonds and VLANs by their whole names
  bool operator==(const Bridge&) const = default;
};

struct RouteSettings {
  kernel::IpPrefix destination;
  kernel::IpAddress gateway;  // size 0: on the link
  uint32_t metric = 0;
  bool operator==(const RouteSettings&) const = default;
};

// What one link shall be. Exactly one of: found by `match`, made as `vlan`, `bond` or `bridge`.
struct LinkSettings {
  Match match;
  std::string name;  // of what is made; at most 15 bytes
  std::optional<Vlan> vlan;
  std::optional<Bond> bond;
  bool dhcp = true;  // addresses by DHCP and router advertisements, beside those below
  std::vector<kernel::IpPrefix> addresses;
  std::vector<RouteSettings> routes;
  uint32_t mtu = 0;  // 0: as it is
  std::optional<Bridge> bridge = {};
  bool made() const { return vlan || bond || bridge; }
  bool operator==(const LinkSettings&) const = default;
};

// A wireless network that the machine may join. Its device gets addresses like any other.
struct WifiNetwork {
  enum class Security : uint8_t { kWpa2OrWpa3, kWpa2, kWpa3, kOpen };
  std::string name;        // the SSID: 1 to 32 bytes
  std::string passphrase;  // 8 to 63 printable characters, or the 64 hexadecimal digits of a key of WPA2. Never shown
  Security security = Security::kWpa2OrWpa3;
  bool hidden = false;
  bool operator==(const WifiNetwork&) const = default;
};

struct WifiSettings {
  std::vector<WifiNetwork> networks;  // the first is preferred
  std::string country;                // "DE"; "": only what is allowed everywhere
  bool operator==(const WifiSettings&) const = default;
};

// The whole network of a machine. A device that no link settings match is asked for by DHCP when `others_by_dhcp`, which is
// how a machine without a configuration finds its network: on all devices at once, and the first lease serves.
struct Settings {
  std::vector<LinkSettings> links;
  std::vector<kernel::IpAddress> dns;      // before those of leases
  std::vector<std::string> search;         // domains
  bool others_by_dhcp = true;
  WifiSettings wifi;
  // A device is a link that nothing made (kernel::NetworkLink::kind is empty), or one of this kind: in a network namespace all
  // that there is may be "veth".
  std::string device_kind;
  std::map<std::string, std::string, std::less<>> names = {};  // a device's name -> its hardware address, lower case
  std::map<std::string, std::string, std::less<>> hosts = {};  // for /etc/hosts: a name -> its IP address
  std::vector<std::string> uplinks = {};  // names of links, the preferred one first (uplink_routes.h)
  std::vector<std::string> metered = {};  // of `uplinks`
  bool operator==(const Settings&) const = default;
};

}  // namespace steppe::network
