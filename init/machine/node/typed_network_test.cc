#include "init/machine/node/typed_network.h"

#include <gtest/gtest.h>

namespace steppe::node {
namespace {

ConsoleLine typed_on(const network::Status& status, std::string_view line, const std::optional<ConsoleLine>& before) {
  return with_devices(read_console_line(line).value(), status, before).value();
}

TEST(TypedNetwork, OneLineMakesABondAndAVlan) {
  const network::Status cards{{{"eth0", false}, {"eth1", true}}};
  const ConsoleLine tagged = typed_on(cards, "address 192.0.2.5/24 vlan 10", {});
  EXPECT_EQ(with_typed({}, tagged).links.at(0).vlan, (network::Vlan{"eth1", 10}));
  EXPECT_EQ(as_setup_fields(tagged, {{"eth1", "02:00:5e:10:00:01"}}),
            R"({"Address":"192.0.2.5/24","VLAN":"10","Link":"02:00:5e:10:00:01"})");

  const ConsoleLine bonded = typed_on(cards, "address dhcp bond eth0,eth1 mode lacp vlan 10", tagged);
  EXPECT_EQ(with_typed({}, bonded).links.size(), 2U);
  EXPECT_EQ(as_setup_fields(bonded, {}), R"({"VLAN":"10","BondMode":"lacp","Bond":["eth0","eth1"]})");

  const network::Status made{{{"eth0", true, {}, "bond0"}, {"eth1", true, {}, "bond0"}, {"bond0"}, {"vlan10"}}};
  EXPECT_EQ(typed_on(made, "address dhcp vlan 20", bonded).uplink.bond, bonded.uplink.bond);
  EXPECT_EQ(typed_on(made, "address 192.0.2.6/24 device vlan10", bonded).uplink, bonded.uplink);
  EXPECT_TRUE(typed_on(made, "address dhcp device eth0", bonded).uplink.is_plain());
}

TEST(TypedNetwork, SaysWhatIsWrong) {
  const std::pair<const char*, const char*> rows[] = {{"address dhcp vlan 4095", "1 to 4094"},
                                                      {"address dhcp bond eth0,", "such as bond eth0,eth1"},
                                                      {"address dhcp bond eth0 mode fast", "lacp, active-backup"},
                                                      {"address dhcp mode lacp", "needs a bond"},
                                                      {"address dhcp bond eth0 device eth0", "either"},
                                                      {"address dhcp gateway 192.0.2.1", "DHCP gives"},
                                                      {"address dhcp bond eth0,eth9", "There are: eth0"}};
  for (const auto& [text, expected] : rows) {
    Result<ConsoleLine> line = read_console_line(text);
    if (line.ok()) line = with_devices(*line, {{{"eth0", true}}}, {});
    ASSERT_FALSE(line.ok()) << text;
    EXPECT_TRUE(line.error().message().contains(expected)) << line.error().message();
  }
}

}  // namespace
}  // namespace steppe::node
