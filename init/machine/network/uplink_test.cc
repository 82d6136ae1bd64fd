#include "init/machine/network/uplink.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/machine/network/lease.h"
#include "init/machine/network/network_plan.h"

namespace steppe::network {
namespace {

std::vector<LinkSettings> links_named_by(std::string_view text) {
  LinkSettings link;
  const Result<Uplink> uplink = parse_uplink(text, link.match.name);
  return uplink.ok() ? links_of(*uplink, link) : std::vector<LinkSettings>();
}

TEST(Uplink, OnlyTheTopLinkAsksForAddresses) {
  EXPECT_EQ(links_named_by("eth*").at(0).match.name, "eth*");

  const std::vector<LinkSettings> tagged = links_named_by("eth0.10");
  EXPECT_EQ(tagged.at(0), (LinkSettings{.name = "vlan10", .vlan = Vlan{"eth0", 10}}));
  EXPECT_EQ(tagged.at(1), (LinkSettings{.match = {.name = "eth0"}, .dhcp = false}));

  const std::vector<LinkSettings> both = links_named_by("eth0+eth1@lacp.10");
  EXPECT_EQ(both.at(0).vlan, (Vlan{"bond0", 10}));
  EXPECT_EQ(both.at(1).bond, (Bond{kernel::BondMode::kLacp, {{.name = "eth0"}, {.name = "eth1"}}}));
  EXPECT_FALSE(both.at(1).dhcp);
  EXPECT_TRUE(links_named_by("eth*@lacp").at(0).dhcp);

  for (const char* wrong : {"", ".10", "eth0.0", "eth0.4095", "eth0+", "eth0@fast", "eth*.10"})
    EXPECT_TRUE(links_named_by(wrong).empty()) << wrong;
}

TEST(Uplink, AnyTextGivesLinksThatTheKernelCanName) {
  constexpr std::string_view kPieces[] = {"eth0", "+", "@", "lacp", ".", "10", "4095", "*", "aaaaaaaaaaaa"};
  SeededRng rng(1);
  for (int round = 0; round < 5000; ++round) {
    std::string text;
    for (uint64_t left = rng.below(7); left > 0; --left) text += kPieces[rng.below(std::size(kPieces))];
    for (const LinkSettings& link : links_named_by(text)) {
      const std::string& name = link.made() ? link.name : link.match.name;
      EXPECT_TRUE(!name.empty() && name.size() < 16) << text;
    }
  }
}

TEST(Uplink, ThePrimaryIsNamedBeforeItJoinsItsBond) {
  Settings settings{.links = links_named_by("eth0+eth1")};
  settings.links[0].bond->primary = Match{.name = "eth1"};
  const Observed observed{.links = {{.index = 2, .name = "eth0"},
                                    {.index = 3, .name = "eth1"},
                                    {.index = 4, .name = "bond0", .kind = "bond", .up = true}}};

  const std::vector<Action> expected{SetMaster{2, 4}, SetPrimary{4, 3}, SetMaster{3, 4}};
  EXPECT_TRUE(next_actions(settings, observed) == expected);
}

TEST(Uplink, ALinkLocalNameServerGetsItsLink) {
  const auto leases = read_leases("interface=eth1\nprotocol=ra\nnd1_rdnss1_servers=fe80::1%eth1 fd00::53\n");
  const Settings settings{.dns = {*kernel::IpAddress::parse("fe80::2")}};

  EXPECT_EQ(resolv_conf(settings, *leases, "vlan10"),
            "nameserver fe80::2%vlan10\nnameserver fe80::1%eth1\nnameserver fd00::53\n");
  EXPECT_EQ(resolv_conf(settings, {}), "") << "no link leads to it yet";
}

}  // namespace
}  // namespace steppe::network
