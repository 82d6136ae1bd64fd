#include "agent/config/setup/setup_document.h"

#include <gtest/gtest.h>

#include "agent/schema/codec.h"
#include "init/machine/machine_config.h"

namespace steppe::config {
namespace {

Result<std::string> document_from(std::string_view json) {
  schema::SetupRequest request;
  STEPPE_TRY_VOID(schema::read_json(json, &request));
  return setup_document(request, "global", Secret("0b7c9d0e-3f55-4c1b-9d53-6e2f1a8b7c40"));
}

TEST(SetupDocument, HoldsWhatWasEnteredAsText) {
  const Result<std::string> text = document_from(R"({"Name": "rig", "Extensions": ["amdgpu"], "DNS": "10.0.0.1",
    "Link": "02:00:5e:10:00:01", "Address": "10.0.0.7/24", "Gateway": "10.0.0.1",
    "RegistryMirror": " http://10.0.0.9:5000 ",
    "WifiName": "a \" { b", "WifiPassphrase": "${x} \\ \" long", "WifiCountry": "DE"})");
  ASSERT_TRUE(text.ok()) << text.error().message();

  const machine::MachineConfig config = machine::validate_machine_config("", *text, nullptr).value();
  EXPECT_EQ(config.identity.hostname, "rig");
  EXPECT_EQ(config.extensions, std::vector<std::string>{"amdgpu"});
  EXPECT_EQ(config.network.links.at(0).addresses.at(0).text(), "10.0.0.7/24");
  EXPECT_EQ(config.network.wifi.networks.size(), 1U);
  EXPECT_TRUE(config.agent.contains("0b7c9d0e"));
  EXPECT_TRUE(config.agent.contains(R"(mirrors = ["http://10.0.0.9:5000"])"));
  EXPECT_TRUE(config.console.rescue);
}

TEST(SetupDocument, HasAVlanOnACardOrABond) {
  const auto network_of = [](std::string_view json) {
    return machine::validate_machine_config("", document_from(json).value(), nullptr).value().network;
  };

  const network::Settings tagged = network_of(R"({"Name": "a", "Link": "02:00:5e:10:00:01", "VLAN": "10",
    "Address": "10.0.0.7/24", "Gateway": "10.0.0.1", "SecondAddress": "fd00::7/64", "SecondGateway": "fe80::1"})");
  EXPECT_EQ(tagged.names.at("uplink"), "02:00:5e:10:00:01");
  EXPECT_FALSE(tagged.links.at(0).dhcp);
  EXPECT_EQ(tagged.links.at(1).vlan, (network::Vlan{"uplink", 10}));
  EXPECT_EQ(tagged.links.at(1).addresses.size(), 2U);
  EXPECT_EQ(tagged.links.at(1).routes.size(), 2U);

  const network::Settings bonded = network_of(R"({"Name": "a", "Bond": ["eth0", "eth1"], "BondMode": "lacp"})");
  EXPECT_EQ(bonded.links.at(0).bond.value_or(network::Bond()).mode, kernel::BondMode::kLacp);
  EXPECT_TRUE(bonded.links.at(0).dhcp);
}

TEST(SetupDocument, NamesTheWrongField) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {R"({"Name": "my rig"})", "the name"},
      {R"({"Name": "a", "Disk": "sda -wipe"})", "the disk"},
      {R"({"Name": "a", "Encrypt": true})", "encryption needs a disk"},
      {R"({"Name": "a", "Address": "10.0.0.7"})", "prefix length"},
      {R"({"Name": "a", "Gateway": "10.0.0.1"})", "needs a fixed address"},
      {R"({"Name": "a", "Address": "10.0.0.7/8", "SecondAddress": "10.0.0.8/8"})", "one for IPv6"},
      {R"({"Name": "a", "Link": "eth0", "VLAN": "0"})", "1 to 4094"},
      {R"({"Name": "a", "VLAN": "10"})", "needs a network card"},
      {R"({"Name": "a", "RegistryMirror": "mirror.lan"})", "the registry mirror"},
      {R"({"Name": "a", "RegistryMirror": "https://me:pw@mirror.lan"})", "without credentials"},
      {R"({"Name": "a", "JoinToken": "steppe1-server-AAAA"})", "incomplete"},
      {R"({"Name": "a", "JoinToken": "x", "SnapshotKey": "y"})", "either joins"},
  };
  for (const auto& [json, expected] : cases) {
    const Result<std::string> text = document_from(json);
    ASSERT_FALSE(text.ok()) << json;
    EXPECT_TRUE(text.error().message().contains(expected)) << text.error().message();
  }
}

}  // namespace
}  // namespace steppe::config
