#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "init/base/rng.h"
#include "init/machine/network/dhcp_config.h"
#include "init/machine/network/lease.h"
#include "init/machine/network/network_plan.h"
#include "init/machine/network/network_service.h"

namespace steppe::network {
namespace {

using kernel::IpAddress;
using kernel::IpPrefix;
using kernel::LinkAddress;
using kernel::NetworkLink;

IpAddress ip(std::string_view text) { return *IpAddress::parse(text); }
IpPrefix prefix(std::string_view text) { return *IpPrefix::parse(text); }

// As much of a kernel as the plan sees: it refuses what the real one refuses.
class ModelKernel {
 public:
  Observed state;
  std::map<int, MakeVlan> vlans;  // by index

  int plug(const std::string& name, const std::string& address, const std::string& kind = "") {
    NetworkLink link;
    link.index = ++last_;
    link.name = name;
    link.address = address;
    if (kind.empty()) link.permanent_address = address;
    link.kind = kind;
    link.mtu = 1500;
    link.loopback = name == "lo";
    state.links.push_back(link);
    return link.index;
  }
  NetworkLink* link(int index) {
    auto found = std::ranges::find(state.links, index, &NetworkLink::index);
    return found == state.links.end() ? nullptr : &*found;
  }
  NetworkLink* link(std::string_view name) {
    auto found = std::ranges::find(state.links, name, &NetworkLink::name);
    return found == state.links.end() ? nullptr : &*found;
  }

  bool apply(const Action& action) {
    return std::visit([this](const auto& a) { return act(a); }, action);
  }

 private:
  bool act(const MakeBond& a) { return link(a.name) == nullptr && plug(a.name, "02:00:00:00:00:ff", "bond") != 0; }
  bool act(const SetPrimary& a) { return link(a.bond) != nullptr && link(a.member) != nullptr; }
  bool act(const MakeBridge& a) { return link(a.name) == nullptr && plug(a.name, hex(std::as_bytes(std::span(a.address))), "bridge") != 0; }
  bool act(const Rename& a) {
    if (link(a.name) != nullptr) return false;
    link(a.link)->name = a.name;
    return true;
  }
  bool act(const MakeVlan& a) {
    if (link(a.parent) == nullptr || link(a.name) != nullptr) return false;
    vlans.emplace(plug(a.name, link(a.parent)->address, "vlan"), a);
    return true;
  }
  bool act(const SetUp& a) {
    if (link(a.link) == nullptr) return false;
    link(a.link)->up = a.up;
    return true;
  }
  bool act(const SetMaster& a) {
    if (a.master == 0) return release(a.link);
    if (link(a.master) != nullptr && link(a.master)->kind == "bridge") return (link(a.link)->master = a.master) != 0;
    if (link(a.link) == nullptr || link(a.master) == nullptr || link(a.link)->up) return false;
    link(a.link)->master = a.master;
    link(a.link)->up = true;
    link(a.link)->address = link(a.master)->address;
    return true;
  }
  bool act(const SetMtu& a) {
    if (link(a.link) == nullptr) return false;
    link(a.link)->mtu = a.mtu;
    return true;
  }
  bool act(const AddAddress& a) {
    if (link(a.link) == nullptr) return false;
    state.addresses.push_back({a.link, a.prefix, false});
    return true;
  }
  bool act(const AddRoute& a) {
    const bool reachable = std::ranges::any_of(state.addresses, [&](const LinkAddress& have) { return have.link == a.route.link; });
    if (link(a.route.link) == nullptr || !link(a.route.link)->up || !reachable) return false;
    // One to a destination with one metric: the last one asked for (NLM_F_REPLACE).
    std::erase_if(state.routes, [&](const kernel::Route& have) { return have.destination == a.route.destination && have.metric == a.route.metric; });
    state.routes.push_back(a.route);
    return true;
  }
  bool act(const RemoveAddress& a) {
    return std::erase_if(state.addresses, [&](const LinkAddress& have) { return have.link == a.link && have.prefix == a.prefix; }) == 1;
  }
  bool act(const RemoveRoute& a) { return std::erase(state.routes, a.route) == 1; }
  // With all that is on it; members are free again.
  bool act(const RemoveLink& a) {
    while (true) {
      const auto on_it = std::ranges::find(vlans, a.link, [](const auto& one) { return one.second.parent; });
      if (on_it == vlans.end()) break;
      act(RemoveLink{on_it->first});
    }
    vlans.erase(a.link);
    for (const NetworkLink& one : state.links) {
      if (one.master == a.link) release(one.index);
    }
    std::erase_if(state.addresses, [&](const LinkAddress& have) { return have.link == a.link; });
    std::erase_if(state.routes, [&](const kernel::Route& have) { return have.link == a.link; });
    return std::erase_if(state.links, [&](const NetworkLink& one) { return one.index == a.link; }) == 1;
  }
  bool release(int index) {
    NetworkLink* member = link(index);
    if (member == nullptr || member->master == 0) return false;
    member->master = 0;
    member->up = false;
    member->address = member->permanent_address;
    return true;
  }
  int last_ = 0;
};

// Rounds until nothing is left to do. Every action must be one the kernel takes.
int settle(const Settings& settings, ModelKernel& kernel) {
  for (int round = 0; round < 10; ++round) {
    const std::vector<Action> actions = next_actions(settings, kernel.state);
    if (actions.empty()) return round;
    for (const Action& action : actions) EXPECT_TRUE(kernel.apply(action)) << "round " << round << ", kind " << action.index();
  }
  ADD_FAILURE() << "it never settles";
  return -1;
}

TEST(NetworkPlan, WithoutSettingsEveryDeviceIsAskedFor) {
  ModelKernel kernel;
  kernel.plug("lo", "");
  kernel.plug("eth1", "02:00:00:00:00:02");
  kernel.plug("eth0", "02:00:00:00:00:01");
  kernel.plug("docker0", "02:00:00:00:00:03", "bridge");
  EXPECT_EQ(settle({}, kernel), 1);
  EXPECT_TRUE(kernel.link("lo")->up && kernel.link("eth0")->up && kernel.link("eth1")->up);
  EXPECT_FALSE(kernel.link("docker0")->up);
  EXPECT_EQ(dhcp_links({}, kernel.state), (std::vector<std::string>{"eth0", "eth1"}));
}

TEST(NetworkPlan, TheMtuOfALeaseGoesOntoTheCard) {
  ModelKernel kernel;
  const int card = kernel.plug("eth0", "02:00:00:00:00:01");
  kernel.state.routes.push_back({.destination = prefix("10.0.0.0/24"), .link = card, .mtu = 9000});
  EXPECT_EQ(links_below_their_mtu(kernel.state), std::vector<std::string>{"eth0"});
  settle({}, kernel);
  EXPECT_EQ(kernel.link(card)->mtu, 9000U);
  EXPECT_TRUE(links_below_their_mtu(kernel.state).empty());

  kernel.state.routes.front().mtu = 576;
  settle({}, kernel);
  EXPECT_EQ(kernel.link(card)->mtu, 1280U);
}

TEST(NetworkPlan, AStaticLinkNeedsNoServer) {
  Settings settings;
  settings.others_by_dhcp = false;
  LinkSettings& link = settings.links.emplace_back();
  link.match.address = "02:00:00:00:00:02";
  link.dhcp = false;
  link.mtu = 9000;
  link.addresses = {prefix("10.0.0.7/24"), prefix("fd00::7/64")};
  link.routes = {{prefix("0.0.0.0/0"), ip("10.0.0.1"), 0}};
  ModelKernel kernel;
  kernel.plug("eth0", "02:00:00:00:00:01");
  EXPECT_EQ(settle(settings, kernel), 0) << "the device is not there yet";
  const int late = kernel.plug("eth1", "02:00:00:00:00:02");
  EXPECT_EQ(settle(settings, kernel), 2) << "the route after the address";
  EXPECT_FALSE(kernel.link("eth0")->up);
  EXPECT_EQ(kernel.link(late)->mtu, 9000U);
  EXPECT_EQ(kernel.state.addresses.size(), 2U);
  EXPECT_EQ(kernel.state.routes, (std::vector<kernel::Route>{{prefix("0.0.0.0/0"), ip("10.0.0.1"), late, 0}}));
  EXPECT_EQ(dhcp_links(settings, kernel.state), std::vector<std::string>());
  // What somebody took away comes back.
  kernel.state.addresses.erase(kernel.state.addresses.begin());
  EXPECT_EQ(settle(settings, kernel), 1);
  EXPECT_EQ(kernel.state.addresses.size(), 2U);
}

LinkSettings static_link(const char* name, const char* address, const char* gateway) {
  LinkSettings out;
  out.match.name = name;
  out.dhcp = false;
  out.addresses = {prefix(address)};
  out.routes = {{prefix("0.0.0.0/0"), ip(gateway), 0}};
  return out;
}

TEST(NetworkPlan, TwoGatewaysDoNotTakeEachOthersPlace) {
  Settings settings;
  settings.links = {static_link("eth1", "10.1.0.7/24", "10.1.0.1"), static_link("eth0", "10.0.0.7/24", "10.0.0.1")};
  ModelKernel kernel;
  const int second = kernel.plug("eth0", "02:00:00:00:00:01");
  EXPECT_EQ(settle(settings, kernel), 2);
  EXPECT_EQ(kernel.state.routes, (std::vector<kernel::Route>{{prefix("0.0.0.0/0"), ip("10.0.0.1"), second, 0}}));
  const int first = kernel.plug("eth1", "02:00:00:00:00:02");
  settle(settings, kernel);
  std::ranges::sort(kernel.state.routes, {}, &kernel::Route::metric);
  EXPECT_EQ(kernel.state.routes, (std::vector<kernel::Route>{{prefix("0.0.0.0/0"), ip("10.1.0.1"), first, 0}, {prefix("0.0.0.0/0"), ip("10.0.0.1"), second, 1}})) << "the first of the settings";
}

TEST(NetworkPlan, OfSeveralCardsTheOneWithACableHasTheAddress) {
  Settings settings;
  settings.links = {static_link("eth*", "10.0.0.7/24", "10.0.0.1")};
  ModelKernel kernel;
  const int first = kernel.plug("eth0", "02:00:00:00:00:01"), second = kernel.plug("eth1", "02:00:00:00:00:02");
  const auto expect_on = [&](int link, const char* when) {
    settle(settings, kernel);
    ASSERT_EQ(kernel.state.addresses.size(), 1U) << when;
    EXPECT_EQ(kernel.state.addresses[0].link, link) << when;
    EXPECT_EQ(kernel.state.routes, (std::vector<kernel::Route>{{prefix("0.0.0.0/0"), ip("10.0.0.1"), link, 0}})) << when;
    EXPECT_TRUE(kernel.link(first)->up && kernel.link(second)->up) << "else no cable is seen";
    EXPECT_EQ(dhcp_links(settings, kernel.state), std::vector<std::string>()) << when;
  };
  expect_on(first, "no cable yet");
  kernel.link(second)->carrier = true;
  expect_on(second, "one is plugged in");
  kernel.link(first)->carrier = true;
  const IpPrefix own = prefix("10.0.0.7/24");
  EXPECT_EQ(next_actions(settings, kernel.state), (std::vector<Action>{RemoveAddress{second, own}, AddAddress{first, own}})) << "never on both";
  expect_on(first, "two, whichever was slower");
  kernel.link(second)->carrier = false;
  expect_on(first, "the other one is pulled");
}

TEST(NetworkPlan, WhatIsNoLongerWantedGoes) {
  Settings before, after;
  before.links = {static_link("eth0", "10.0.0.7/24", "10.0.0.1")};
  before.links[0].addresses.push_back(prefix("fd00::7/64"));
  after.links = {static_link("eth0", "10.9.0.7/24", "10.9.0.1")};
  after.links[0].addresses.push_back(prefix("fd00::7/64"));
  ModelKernel kernel;
  const int link = kernel.plug("eth0", "02:00:00:00:00:01");
  settle(before, kernel);
  kernel.state.addresses.push_back({link, prefix("192.0.2.9/24")});  // somebody else's
  EXPECT_TRUE(leftovers(before, before, kernel.state).empty());
  EXPECT_TRUE(leftovers({}, after, kernel.state).empty()) << "nobody knows whose it is";
  for (const Action& action : leftovers(before, after, kernel.state)) EXPECT_TRUE(kernel.apply(action));
  settle(after, kernel);
  std::vector<std::string> left;
  for (const LinkAddress& have : kernel.state.addresses) left.push_back(have.prefix.text());
  EXPECT_EQ(left, (std::vector<std::string>{"fd00::7/64", "192.0.2.9/24", "10.9.0.7/24"}));
  EXPECT_EQ(kernel.state.routes, (std::vector<kernel::Route>{{prefix("0.0.0.0/0"), ip("10.9.0.1"), link, 0}}));
}

TEST(NetworkPlan, AVlanOnABondOfTwo) {
  Settings settings;
  LinkSettings& bond = settings.links.emplace_back();
  bond.name = "bond0";
  bond.bond = Bond{kernel::BondMode::kLacp, {{"eth*", ""}}};
  bond.dhcp = false;
  LinkSettings& vlan = settings.links.emplace_back();
  vlan.name = "bond0.7";
  vlan.vlan = Vlan{"bond0", 7};
  ModelKernel kernel;
  kernel.plug("eth0", "02:00:00:00:00:01");
  kernel.link("eth0")->up = true;
  kernel.plug("eth1", "02:00:00:00:00:02");
  kernel.plug("wan0", "02:00:00:00:00:03");
  EXPECT_GE(settle(settings, kernel), 2);
  const int master = kernel.link("bond0")->index;
  EXPECT_EQ(kernel.link("eth0")->master, master);
  EXPECT_EQ(kernel.link("eth1")->master, master);
  EXPECT_EQ(kernel.link("wan0")->master, 0);
  EXPECT_TRUE(kernel.link("bond0.7")->up);
  EXPECT_EQ(dhcp_links(settings, kernel.state), (std::vector<std::string>{"bond0.7", "wan0"}));
}

void change(const Settings& before, const Settings& after, ModelKernel& kernel) {
  for (const Action& action : leftovers(before, after, kernel.state)) EXPECT_TRUE(kernel.apply(action)) << "kind " << action.index();
  settle(after, kernel);
}

TEST(NetworkPlan, BondsAndVlansChangeAndGo) {
  Settings plain, bonded;
  plain.links = {static_link("eth0", "10.0.0.7/24", "10.0.0.1")};
  bonded.links = {static_link("", "10.0.0.7/24", "10.0.0.1"), static_link("", "10.5.0.7/24", "10.5.0.1")};
  bonded.links[0].name = "bond0";
  bonded.links[0].bond = Bond{kernel::BondMode::kLacp, {{"eth0", ""}, {"", "02:00:00:00:00:02"}}};
  bonded.links[1].name = "backup";
  bonded.links[1].vlan = Vlan{"bond0", 10};
  ModelKernel kernel;
  kernel.plug("eth0", "02:00:00:00:00:01");
  kernel.plug("eth1", "02:00:00:00:00:02");
  const auto addresses = [&kernel](std::string_view name) {
    return std::ranges::count(kernel.state.addresses, kernel.link(name)->index, &LinkAddress::link);
  };
  change({}, bonded, kernel);
  const int bond = kernel.link("bond0")->index;

  Settings other_tag = bonded;
  other_tag.links[1].vlan->id = 20;
  change(bonded, other_tag, kernel);
  EXPECT_EQ(kernel.vlans.at(kernel.link("backup")->index).id, 20);
  EXPECT_EQ(addresses("backup"), 1);
  EXPECT_EQ(kernel.link("bond0")->index, bond) << "what stays is left alone";

  Settings one_member = other_tag;
  one_member.links[0].bond->members.pop_back();
  change(other_tag, one_member, kernel);
  EXPECT_EQ(kernel.link("eth1")->master, 0);
  EXPECT_EQ(kernel.link("eth0")->master, bond);
  EXPECT_EQ(dhcp_links(one_member, kernel.state), std::vector<std::string>{"eth1"});

  Settings other_mode = one_member;
  other_mode.links[0].bond->mode = kernel::BondMode::kActiveBackup;
  change(one_member, other_mode, kernel);
  EXPECT_NE(kernel.link("bond0")->index, bond);
  EXPECT_EQ(kernel.link("eth0")->master, kernel.link("bond0")->index);
  EXPECT_EQ(addresses("backup"), 1) << "it went with the bond and came again";

  change(other_mode, plain, kernel);
  EXPECT_EQ(kernel.link("bond0"), nullptr);
  EXPECT_EQ(kernel.link("backup"), nullptr);
  EXPECT_EQ(kernel.link("eth0")->master, 0);
  EXPECT_TRUE(kernel.link("eth0")->up);
  EXPECT_EQ(addresses("eth0"), 1);
}

// Devices come in any order, at any moment, and some things go again: it always settles, and always in the same state.
TEST(NetworkPlan, SettlesFromAnywhere) {
  Settings settings;
  LinkSettings& bond = settings.links.emplace_back();
  bond.name = "bond0";
  bond.bond = Bond{kernel::BondMode::kActiveBackup, {{"", "02:00:00:00:00:01"}, {"", "02:00:00:00:00:02"}}};
  bond.addresses = {prefix("10.1.0.7/16")};
  LinkSettings& vlan = settings.links.emplace_back();
  vlan.name = "v5";
  vlan.vlan = Vlan{"bond0", 5};
  vlan.dhcp = false;
  vlan.addresses = {prefix("10.5.0.7/24")};
  vlan.routes = {{prefix("10.6.0.0/16"), ip("10.5.0.1"), 50}};
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    SeededRng rng(seed);
    ModelKernel kernel;
    std::vector<std::string> devices = {"lo", "a0", "a1", "a2"};
    while (!devices.empty()) {
      const size_t next = rng.below(devices.size());
      kernel.plug(devices[next], devices[next] == "lo" ? "" : "02:00:00:00:00:0" + std::to_string(1 + devices[next].back() - '0'));
      devices.erase(devices.begin() + static_cast<ptrdiff_t>(next));
      if (rng.chance(1, 2)) kernel.state.links.back().up = true;
      if (rng.chance(1, 2)) settle(settings, kernel);
      if (rng.chance(1, 3) && !kernel.state.addresses.empty()) kernel.state.addresses.pop_back();
      if (rng.chance(1, 3) && !kernel.state.routes.empty()) kernel.state.routes.pop_back();
    }
    settle(settings, kernel);
    ASSERT_NE(kernel.link("bond0"), nullptr) << "seed " << seed;
    EXPECT_EQ(kernel.link("a0")->master, kernel.link("bond0")->index) << "seed " << seed;
    EXPECT_EQ(kernel.link("a1")->master, kernel.link("bond0")->index) << "seed " << seed;
    EXPECT_EQ(kernel.link("a2")->master, 0) << "seed " << seed;
    EXPECT_EQ(kernel.state.addresses.size(), 2U) << "seed " << seed;
    EXPECT_EQ(kernel.state.routes.size(), 1U) << "seed " << seed;
    EXPECT_EQ(dhcp_links(settings, kernel.state), (std::vector<std::string>{"a2", "bond0"})) << "seed " << seed;
  }
}

TEST(Leases, AreReadAsDhcpcdPrintsThem) {
  auto leases = read_leases(
      "reason=CARRIER\ninterface=eth0\nprotocol=link\nifmtu=1500\n\n"
      "reason=BOUND\ninterface=eth0\nprotocol=dhcp\nip_address=192.168.77.50\nrouters=192.168.77.1\n"
      "domain_name_servers=192.168.77.1 10.0.0.2\ndomain_name=example.test\nntp_servers=192.168.77.3\n\n"
      "reason=ROUTERADVERT\ninterface=eth1\nprotocol=ra\nnd1_addr1=fd00::7/64\nnd1_rdnss1_servers=fd00::53\nnd1_dnssl1_search=six.test\n");
  ASSERT_TRUE(leases.ok());
  EXPECT_EQ(*leases, (std::vector<Lease>{{"eth0", "dhcp", {ip("192.168.77.1"), ip("10.0.0.2")}, {"example.test"}, {ip("192.168.77.3")}, {ip("192.168.77.50")}},
                                         {"eth1", "ra", {ip("fd00::53")}, {"six.test"}, {}, {ip("fd00::7")}}}));
  Settings settings;
  settings.dns = {ip("10.0.0.2")};
  settings.search = {"own.test"};
  EXPECT_EQ(resolv_conf(settings, *leases), "nameserver 10.0.0.2\nnameserver 192.168.77.1\nnameserver fd00::53\nsearch own.test example.test six.test\n");
  EXPECT_EQ(resolv_conf({}, {}), "");
}

TEST(Leases, OutliveTheDhcpcdThatAskedForThem) {
  const Lease first{"eth0", "dhcp", {ip("10.0.0.1")}, {}, {}, {ip("10.0.0.50")}}, second{"eth0", "dhcp", {ip("10.0.0.2")}, {}, {}, {ip("10.0.0.50")}};
  Observed seen;
  seen.links = {{.index = 2, .name = "eth0"}, {.index = 3, .name = "eth1"}};
  seen.addresses = {{2, prefix("10.0.0.50/24")}};
  using Leases = std::vector<Lease>;
  EXPECT_EQ(leases_in_force({}, {first}, {"eth0"}, seen), Leases{first}) << "a new one does not know it yet";
  EXPECT_EQ(leases_in_force({second}, {first}, {"eth0"}, seen), Leases{second});
  EXPECT_EQ(leases_in_force({}, {first}, {"eth1"}, seen), Leases()) << "nobody asks for that link any more";
  seen.addresses = {{3, prefix("10.0.0.50/24")}, {2, prefix("10.0.0.51/24")}};
  EXPECT_EQ(leases_in_force({}, {first}, {"eth0"}, seen), Leases()) << "the address is gone";
}

TEST(Leases, GoWithTheQuestion) {
  const std::vector<Lease> leases{{"eth0", "dhcp", {}, {}, {}, {ip("10.0.0.50")}}, {"eth0", "ra", {}, {}, {}, {ip("fd00::7"), ip("fd01::7")}}, {"eth1", "dhcp", {}, {}, {}, {ip("10.1.0.50")}}};
  const kernel::Route by_lease{prefix("0.0.0.0/0"), ip("10.0.0.1"), 2, 1002}, own{prefix("10.7.0.0/16"), ip("10.0.0.9"), 2, 0}, other{prefix("0.0.0.0/0"), ip("10.1.0.1"), 3, 1003};
  Observed seen;
  seen.links = {{.index = 2, .name = "eth0"}, {.index = 3, .name = "eth1"}, {.index = 4, .name = "eth2"}};
  seen.addresses = {{2, prefix("10.0.0.50/24")}, {2, prefix("10.0.0.40/24")}, {2, prefix("fd00::7/64")}, {2, prefix("fd01::7/64")}, {3, prefix("10.1.0.50/24")}, {4, prefix("10.0.0.50/24")}};
  seen.routes = {by_lease, own, other};
  EXPECT_EQ(given_up_leases(leases, {"eth0", "eth1"}, seen), std::vector<Action>());
  EXPECT_EQ(given_up_leases(leases, {"eth1"}, seen),
            (std::vector<Action>{RemoveRoute{by_lease}, RemoveAddress{2, prefix("10.0.0.50/24")}, RemoveAddress{2, prefix("fd00::7/64")}, RemoveAddress{2, prefix("fd01::7/64")}}))
      << "what somebody else added stays";
  EXPECT_EQ(given_up_leases({}, {}, seen), std::vector<Action>());
}

TEST(Leases, NameAllTheirAddresses) {
  const auto leases = read_leases(
      "interface=eth0\nprotocol=ra\nnd1_prefix_information1_prefix=fd00::\nnd1_addr1=fd00::7/64\nnd1_addr2=fd01::7/64\nnd2_addr1=fd02::7/64\n\n"
      "interface=eth0\nprotocol=dhcp6\ndhcp6_ia_na1_ia_addr1=fd00::9\ndhcp6_ia_na1_ia_addr1_pltime=90\ndhcp6_ia_na1_ia_addr2=fd00::a\n"
      "dhcp6_ntp_server_addr=fd00::7b\ndhcp6_ntp_server_fqdn=time.example\n");
  ASSERT_EQ(leases->size(), 2U);
  EXPECT_EQ((*leases)[0].addresses, (std::vector<IpAddress>{ip("fd00::7"), ip("fd01::7"), ip("fd02::7")}));
  EXPECT_EQ((*leases)[1].addresses, (std::vector<IpAddress>{ip("fd00::9"), ip("fd00::a")}));
  EXPECT_EQ((*leases)[1].ntp, std::vector<IpAddress>{ip("fd00::7b")});
  EXPECT_EQ((*leases)[1].ntp_names, std::vector<std::string>{"time.example"});
}

TEST(Leases, StrangersWordsAreNoSettings) {
  auto leases = read_leases("interface=eth0\nprotocol=dhcp\ndomain_name=x;rm -rf\ndomain_search=good.test -bad a..b " + std::string(300, 'x') +
                            "\ndomain_name_servers=1.2.3 evil\tnameserver 10.0.0.1 options\n");
  ASSERT_TRUE(leases.ok());
  EXPECT_EQ(resolv_conf({}, *leases), "nameserver 10.0.0.1\nsearch good.test\n");
  EXPECT_FALSE(read_leases(std::string((256 << 10) + 1, 'x')).ok());
  std::string many;
  for (int i = 0; i < 5000; ++i) many += "interface=e\nprotocol=dhcp\n\n";
  EXPECT_EQ(read_leases(many)->size(), 256U);
}

TEST(DhcpConfig, NamesTheLinksAndNothingElse) {
  const std::string text = dhcp_config({"eth0", "bond0.7", "bad name", "x\nscript /bin/sh"}, "node-7.example");
  EXPECT_TRUE(text.starts_with("script \"\"\nallowinterfaces eth0 bond0.7\nhostname node-7.example\n")) << text;
  EXPECT_EQ(text.find("/bin/sh"), std::string::npos);
  EXPECT_NE(dhcp_config({}, "bad\nscript x").find("denyinterfaces *\nnodev\nclientid\n"), std::string::npos);
}

TEST(DhcpConfig, TheMachineIsTheSameClientAtEachStart) {
  ModelKernel kernel;
  kernel.plug("lo", "");
  EXPECT_EQ(client_duid({}, kernel.state), "") << "no card, no name";
  kernel.plug("eth1", "02:00:00:00:00:09");
  kernel.plug("eth0", "02:00:00:00:00:02");
  kernel.plug("docker0", "02:00:00:00:00:01", "bridge");
  EXPECT_EQ(client_duid({}, kernel.state), "00:03:00:01:02:00:00:00:00:02");
  std::ranges::reverse(kernel.state.links);
  kernel.link("eth0")->address = "02:00:00:00:00:ff";  // of the bond that it joined
  EXPECT_EQ(client_duid({}, kernel.state), "00:03:00:01:02:00:00:00:00:02") << "in whatever order the cards come";
}

TEST(NetworkStatus, ShowsWhatServes) {
  Observed seen;
  seen.links = {{.index = 1, .name = "lo", .up = true, .carrier = true, .loopback = true}, {.index = 2, .name = "eth0", .up = true, .carrier = true}};
  seen.addresses = {{1, prefix("127.0.0.1/8")}, {2, prefix("fe80::1/64")}, {2, prefix("169.254.3.4/16")}};
  EXPECT_FALSE(status_of(seen).online());
  seen.addresses.push_back({2, prefix("fd00::7/64"), true});
  EXPECT_FALSE(status_of(seen).online()) << "still checked for duplicates";
  seen.addresses.push_back({2, prefix("10.0.0.7/24")});
  seen.routes = {{prefix("0.0.0.0/0"), ip("10.0.0.1"), 2, 100}, {prefix("10.9.0.0/16"), ip("10.0.0.2"), 2, 0}};
  EXPECT_EQ(status_of(seen), (Status{{{"eth0", true, {"10.0.0.7/24"}}}, {"10.0.0.1"}}));
  EXPECT_TRUE(status_of(seen).online());
  seen.links[1].master = 3;
  seen.links.push_back({.index = 3, .name = "bond0", .kind = "bond"});
  EXPECT_EQ(status_of(seen).links.at(0).bond, "bond0");
}

TEST(NetworkPlan, cards_swap_their_names_and_one_joins_a_bridge) {
  ModelKernel kernel;
  const int first = kernel.plug("eth0", "02:00:00:00:00:01"), second = kernel.plug("eth1", "02:00:00:00:00:02");
  Settings settings;
  settings.names = {{"eth0", "02:00:00:00:00:02"}, {"eth1", "02:00:00:00:00:01"}};
  settings.links.push_back({.name = "br0", .bridge = Bridge{{{.name = "eth0"}}}});
  for (int round = 0; round < 8; ++round) {
    for (const Action& action : next_actions(settings, kernel.state)) ASSERT_TRUE(kernel.apply(action));
  }

  EXPECT_TRUE(next_actions(settings, kernel.state).empty());
  EXPECT_EQ(kernel.link(first)->name, "eth1");
  EXPECT_EQ(kernel.link("br0")->address, "020000000002");
  EXPECT_EQ(kernel.link(second)->master, kernel.link("br0")->index);
  EXPECT_TRUE(kernel.link(second)->up);
  EXPECT_EQ(dhcp_links(settings, kernel.state), (std::vector<std::string>{"br0", "eth1"}));
  EXPECT_EQ(leftovers(settings, {}, kernel.state), (std::vector<Action>{SetMaster{second, 0}, RemoveLink{kernel.link("br0")->index}}));
}

TEST(Lease, has_the_host_name_of_a_reservation) {
  EXPECT_EQ(read_leases("interface=eth0\nhost_name=rig-7\n")->at(0).host_name, "rig-7");
  EXPECT_EQ(read_leases("interface=eth0\nhost_name=rig 7\n")->at(0).host_name, "");
}

}  // namespace
}  // namespace steppe::network
