#pragma once

#include <string>
#include <variant>
#include <vector>

#include "init/machine/network/settings.h"

namespace steppe::network {

// What the kernel has at one instant.
struct Observed {
  std::vector<kernel::NetworkLink> links;
  std::vector<kernel::LinkAddress> addresses;
  std::vector<kernel::Route> routes;
};

struct MakeBond {
  std::string name;
  kernel::BondMode mode;
  kernel::BondHash hash = {};
  kernel::BondTiming timing = {};
  bool operator==(const MakeBond&) const = default;
};
struct SetPrimary {
  int bond, member;
  bool operator==(const SetPrimary&) const = default;
};
struct MakeBridge {
  std::string name;
  kernel::HardwareAddress address;
  bool operator==(const MakeBridge&) const = default;
};
struct Rename {
  int link;
  std::string name;
  bool operator==(const Rename&) const = default;
};
struct MakeVlan {
  std::string name;
  int parent;
  uint16_t id;
  bool operator==(const MakeVlan&) const = default;
};
struct SetUp {
  int link;
  bool up;
  bool operator==(const SetUp&) const = default;
};
struct SetMaster {
  int link, master;  // 0: it leaves the one that it has
  bool operator==(const SetMaster&) const = default;
};
struct SetMtu {
  int link;
  uint32_t mtu;
  bool operator==(const SetMtu&) const = default;
};
struct AddAddress {
  int link;
  kernel::IpPrefix prefix;
  bool operator==(const AddAddress&) const = default;
};
struct AddRoute {
  kernel::Route route;
  bool operator==(const AddRoute&) const = default;
};
struct RemoveAddress {
  int link;
  kernel::IpPrefix prefix;
  bool operator==(const RemoveAddress&) const = default;
};
struct RemoveRoute {
  kernel::Route route;
  bool operator==(const RemoveRoute&) const = default;
};
struct RemoveLink {
  int link;
  bool operator==(const RemoveLink&) const = default;
};
using Action = std::variant<MakeBond, MakeVlan, SetUp, SetMaster, SetMtu, AddAddress, AddRoute, RemoveAddress, RemoveRoute, RemoveLink, MakeBridge, Rename, SetPrimary>;

// What is to be done next, in order, to bring `observed` nearer to `settings`. Nothing when all that can be done is: a device
// that is not there yet is waited for, and none of the actions is repeated once it shows in `observed`. Addresses and routes
// that something else added are left alone. The kernel has one route to a destination with one metric: where several links
// are to have it, the first settings have it as they say, and each next one stands behind with a metric of its own. Addresses, and
// the routes beside them, are one device's alone: of several that match, the first one's with a carrier; without any, the first one's. Pure.
std::vector<Action> next_actions(const Settings& settings, const Observed& observed);

// What is still there of `before`, which was in force until now, and no longer wanted: its addresses and routes (another machine may have the
// address by now), members of its bonds, and bonds and VLANs that `settings` do not make, or make in another way: next_actions() makes those
// anew. Pure.
std::vector<Action> leftovers(const Settings& before, const Settings& settings, const Observed& observed);

// The names of the links whose routes have a larger MTU than they have themselves. TCP would ask for segments that the card drops.
std::vector<std::string> links_below_their_mtu(const Observed& observed);

// The names of the links on which addresses are asked for by DHCP, sorted: real devices and what was made, without loopback,
// without members of a bond or bridge.
std::vector<std::string> dhcp_links(const Settings& settings, const Observed& observed);

}  // namespace steppe::network
