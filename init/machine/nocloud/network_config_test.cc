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

TEST(NetworkConfig, says_what_it_does_not_take) {
  EXPECT_EQ(translate_network_config("version: 2\nbonds: {}").error().code(), Code::kUnsupported);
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
