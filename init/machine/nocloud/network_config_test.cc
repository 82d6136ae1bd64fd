#include "init/machine/nocloud/network_config.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/machine/machine_config.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::nocloud {
namespace {

std::string proxmox() { return kernel::read_host_file("tests/fuzz/corpus/fuzz_network_config/proxmox").value_or(""); }

machine::MachineConfig translated(std::string_view yaml) {
  return machine::validate_machine_config("test", translate_network_config(yaml).value_or(""), nullptr)
      .value_or(machine::MachineConfig());
}

TEST(NetworkConfig, both_versions_give_the_same_network) {
  const network::Settings settings = translated(proxmox()).network;
  ASSERT_EQ(settings.links.size(), 1U);
  EXPECT_FALSE(settings.links[0].dhcp);
  EXPECT_EQ(settings.links[0].addresses.at(0).text(), "10.0.2.15/24");
  EXPECT_EQ(settings.links[0].routes.at(0).gateway.text(), "10.0.2.2");

  EXPECT_EQ(settings, translated(R"(
network:
  version: 2
  ethernets:
    ens18:
      match: {macaddress: "52:54:00:12:34:56"}
      addresses: [10.0.2.15/24]
      routes: [{to: default, via: 10.0.2.2}]
      nameservers: {addresses: [10.0.2.3], search: [example.org]})")
                          .network);
}

TEST(NetworkConfig, both_versions_give_the_same_bond_and_vlans) {
  const network::Settings settings = translated(R"(
version: 2
ethernets:
  a: {match: {macaddress: "52:54:00:00:00:01"}}
  b: {match: {macaddress: "52:54:00:00:00:02"}}
bonds:
  bond0: {interfaces: [a], parameters: {mode: 802.3ad, lacp-rate: fast, up-delay: 200}}
vlans:
  one: {id: 10, link: bond0, addresses: [203.0.113.7/32], routes: [{to: default, via: 198.51.100.1, on-link: true}]}
  two: {id: 20, link: b})")
                                         .network;
  ASSERT_EQ(settings.links.size(), 5U);
  EXPECT_EQ(settings.links[2].vlan, (network::Vlan{"bond0", 10}));
  EXPECT_EQ(settings.links[4].bond, (network::Bond{.mode = kernel::BondMode::kLacp,
                                                   .members = {{.address = "52:54:00:00:00:01"}},
                                                   .timing = {.fast_lacp = true, .up_delay_ms = 200}}));
  EXPECT_EQ(settings.names.at("b"), "52:54:00:00:00:02");

  EXPECT_EQ(settings, translated(R"(
version: 1
config:
  - {type: physical, name: a, mac_address: "52:54:00:00:00:01"}
  - {type: physical, name: b, mac_address: "52:54:00:00:00:02"}
  - {type: bond, name: bond0, bond_interfaces: [a], params: {bond-mode: 802.3ad, bond-lacp-rate: 1, bond_updelay: 200}}
  - type: vlan
    name: one
    vlan_id: 10
    vlan_link: bond0
    subnets: [{type: static, address: 203.0.113.7/32, gateway: 198.51.100.1}]
  - {type: vlan, name: two, vlan_id: 20, vlan_link: b})")
                          .network);
}

TEST(NetworkConfig, says_what_it_does_not_take) {
  EXPECT_EQ(translate_network_config("version: 2\nbridges: {}").error().code(), Code::kUnsupported);
  EXPECT_EQ(translate_network_config("config: disabled").error().code(), Code::kNotFound);
  EXPECT_EQ(translate_network_config("a: [").error().code(), Code::kInvalid);
}

TEST(NetworkConfig, a_damaged_one_sets_the_network_or_nothing) {
  constexpr std::string_view kOdd = "\"'\n{}[]$&*: 0";
  SeededRng rng(1);
  for (int round = 0; round < 2000; ++round) {
    std::string yaml = proxmox();
    yaml[rng.below(yaml.size())] = kOdd[rng.below(kOdd.size())];
    if (!translate_network_config(yaml).ok()) continue;
    EXPECT_EQ(translated(yaml).given, std::set{machine::Section::kNetwork}) << yaml;
  }
}

}  // namespace
}  // namespace steppe::nocloud
