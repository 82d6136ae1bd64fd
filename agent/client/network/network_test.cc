// The pure parts. tests/integration/containers/container_networks.sh makes networks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
// After the C library's address types.
#include <linux/netfilter.h>

#include "agent/client/network/bridge.h"
#include "agent/client/network/cni.h"
#include "agent/client/network/host_rules.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::network {
namespace {

using testing::HasSubstr;

kernel::IpPrefix subnet(const char* text) { return kernel::IpPrefix::parse(text).value(); }

TEST(Bridge, AddressesOfASubnet) {
  EXPECT_EQ(address_in(subnet("172.26.64.0/20"), 257).text(), "172.26.65.1");
  EXPECT_EQ(address_in(subnet("10.0.0.77/26"), 1).text(), "10.0.0.65");
  EXPECT_EQ(address_in(subnet("fd26::/64"), 2).text(), "fd26::2");
}

TEST(Bridge, AddressesAreGivenInTurnUntilNoneIsLeft) {
  TaskBridge bridge({.name = "test0", .ipv4 = subnet("10.0.0.0/29")});
  std::vector<Attachment> all(6);
  ASSERT_TRUE(bridge.take_address(all[0]).ok());
  bridge.free_address(all[0]);
  std::string given;
  for (Attachment& one : all) given += bridge.take_address(one).ok() ? one.ipv4.text().substr(7) : "-";
  EXPECT_EQ(given, "34562-");
}

TEST(Cni, EachPluginGetsTheNetworksNameItsPortsAndTheResultBeforeIt) {
  const Attachment attachment{
      .spec = {.ports = {{.port = 8080, .to = 80}}},
      .cni_config = R"({"name":"lab","cniVersion":"1.0.0","plugins":[{"type":"bridge","mtu":1400},
                       {"type":"portmap","capabilities":{"portMappings":true}}]})",
      .cni_result = R"({"ips":[]})"};
  const std::vector<CniCall> calls = cni_calls(attachment).value();
  ASSERT_EQ(calls.size(), 2U);
  EXPECT_EQ(calls[0].input,
            R"({"type":"bridge","mtu":1400,"name":"lab","cniVersion":"1.0.0","prevResult":{"ips":[]}})");
  EXPECT_THAT(calls[1].input, HasSubstr(R"("hostPort":8080,"containerPort":80,"protocol":"udp")"));
  EXPECT_FALSE(cni_calls({.cni_config = R"({"name":"lab","type":"../../bin/sh"})"}).ok());
}

TEST(Attachment, Version1Opens) {
  const std::string text = kernel::read_host_file("tests/data/containers-1/network.json").value();
  const Attachment attachment = Attachment::decode(text).value();
  EXPECT_EQ(attachment.spec.mode, Mode::kGroupBridge);
  EXPECT_EQ(attachment.spec.ports.at(0).to, 80);
  EXPECT_EQ(attachment.ipv4.text(), "172.26.64.2");
  EXPECT_EQ(attachment.encode(), text);
}

TEST(Attachment, OneWithDockersNetworkingOpens) {
  const std::string text = kernel::read_host_file("tests/data/containers-1/network-docker.json").value();
  const Attachment attachment = Attachment::decode(text).value();
  EXPECT_TRUE(attachment.spec.member.is_like_docker && attachment.spec.member.is_internal);
  EXPECT_TRUE(attachment.spec.ports.at(0).is_local && attachment.spec.ports.at(1).is_borrowed);
  EXPECT_FALSE(attachment.spec.ports.at(0).carries(IPPROTO_UDP));
  EXPECT_EQ(attachment.encode(), text);
}

TEST(Attachment, AClosedOneOpens) {
  const std::string text = kernel::read_host_file("tests/data/containers-1/network-closed.json").value();
  const Attachment attachment = Attachment::decode(text).value();
  EXPECT_EQ(attachment.spec.tenant, "staging");
  EXPECT_THAT(attachment.spec.member.names, testing::ElementsAre("5d41/db", "7e02/db"));
  EXPECT_THAT(attachment.spec.member.checked_ports, testing::ElementsAre(5432));
  EXPECT_EQ(attachment.encode(), text);
}

TEST(HostRules, TheCatchAllIsFoundThroughJumps) {
  using enum netfilter::ListedRule::Action;
  const std::vector<netfilter::ListedRule> rules = {
      {.chain = "forward", .handle = 1, .conditional = true, .action = kRefuse},
      {.chain = "forward", .handle = 2, .action = kJump, .target = "user"},
      {.chain = "forward", .handle = 3, .action = kJump, .target = "zone"},
      {.chain = "forward", .handle = 4, .action = kRefuse},
      {.chain = "user", .handle = 5, .action = kReturn},
      {.chain = "user", .handle = 6, .action = kRefuse},
      {.chain = "zone", .handle = 7, .action = kRefuse}};

  EXPECT_EQ(find_catch_all(rules, "forward"), 3U);
  EXPECT_FALSE(find_catch_all(rules, "user"));
}

TEST(HostRules, AChainThatCannotBeChangedIsNamedFirst) {
  const HostRules rules{.chains = {{{NFPROTO_IPV4, "filter", "FORWARD", NF_INET_FORWARD}, ""},
                                   {{NFPROTO_INET, "own", "in", NF_INET_LOCAL_IN}, ""},
                                   {{NFPROTO_INET, "firewalld", "filter_FORWARD", NF_INET_FORWARD}, "not permitted"}}};

  EXPECT_THAT(explain_block(rules, "br0", Traffic::kOutgoing),
              testing::ContainsRegex("--add-interface=br0.*iptables -t filter -I FORWARD -i br0 -j ACCEPT"));
  EXPECT_THAT(explain_block(rules, "br0", Traffic::kDns),
              HasSubstr("nft insert rule inet own in iifname br0 ct status dnat accept"));
}

}  // namespace
}  // namespace steppe::network
