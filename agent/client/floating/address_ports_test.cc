#include "agent/client/floating/address_ports.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::floating {
namespace {

kernel::IpPrefix prefix(const char* text) { return kernel::IpPrefix::parse(text).value(); }
kernel::IpAddress ip(const char* text) { return prefix(text).address; }

HostNetworks sample_host() {
  const std::vector<kernel::NetworkLink> links{
      {.index = 1, .address = "02:00:00:00:00:01", .carrier = true},
      {.index = 2, .kind = "bridge", .address = "02:00:00:00:00:02", .carrier = true},
      {.index = 3, .kind = "veth", .address = "02:00:00:00:00:03", .master = 2},
      {.index = 4, .kind = "wireguard", .carrier = true},
      {.index = 5, .address = "02:00:00:00:00:05"}};
  return host_networks(links,
                       {{1, prefix("10.0.0.1/24")},
                        {1, prefix("fd00::1/128")},
                        {2, prefix("172.17.0.1/16")},
                        {4, prefix("10.4.0.1/24")},
                        {5, prefix("10.5.0.1/24")}},
                       {{.destination = prefix("fd00::/64"), .link = 1}});
}

TEST(LocalNetworks, OnlyEthernetThatLeadsToOtherHostsCounts) {
  const auto choice = [](const char* address) {
    const Result<LocalNetwork> network = sample_host().network_for(ip(address));
    return network.ok() ? network->subnet.text() : network.error().message();
  };
  EXPECT_EQ(choice("10.0.0.9"), "10.0.0.0/24");
  EXPECT_EQ(choice("fd00::9"), "fd00::/64");
  EXPECT_EQ(choice("10.0.0.1"), "it is the node's own address");
  EXPECT_EQ(choice("172.17.0.9"), "the node has no address on that network");
  EXPECT_EQ(choice("10.4.0.9"), "the node has no address on that network");
  EXPECT_EQ(choice("10.5.0.9"), "the node's link to that network is down");
}

TEST(LocalNetworks, OtherCardsAreThoseThatMayAnswer) {
  const std::vector<kernel::NetworkLink> links{
      {.index = 1, .kind = "bond", .address = "02:00:00:00:00:01"},
      {.index = 2, .address = "02:00:00:00:00:01", .permanent_address = "02:00:00:00:00:02", .master = 1},
      {.index = 3, .kind = "macvlan", .address = "02:00:00:00:00:03"},
      {.index = 4, .kind = "bridge", .address = "02:00:00:00:00:04"},
      {.index = 5, .kind = "veth", .address = "02:00:00:00:00:05", .master = 4}};
  EXPECT_EQ(host_networks(links, {}, {}).cards_beside({2, 0, 0, 0, 0, 1}),
            (std::vector<Card>{{2, 0, 0, 0, 0, 2}, {2, 0, 0, 0, 0, 3}}));
}

TEST(AddressPorts, BothProtocolsOfAHostPortLeadToItsAddressOnAnyNetwork) {
  schema::Allocation alloc;
  schema::AllocatedPortMapping& port = *alloc.mutable_allocated_resources()->mutable_shared()->add_ports();
  port.set_value(53);
  port.set_host_ip("10.4.0.1");

  const AddressPorts ports = ports_of(alloc, {}, sample_host().network_for(ip("10.0.0.9")).value());
  ASSERT_EQ(ports.forwards.size(), 2U);
  for (const Forward& one : ports.forwards) EXPECT_EQ(one.to.text(), "10.4.0.1");
}

TEST(AddressPorts, ConfinedPortsAndThoseOfOthersAreLeftOut) {
  schema::Allocation alloc;
  alloc.set_id("a");
  schema::Port& confined = *alloc.mutable_job()->add_task_groups()->add_networks()->add_reserved_ports();
  confined.set_label("83");
  confined.set_host_network("storage");
  for (const int number : {80, 81, 82, 83}) {
    schema::AllocatedPortMapping& port = *alloc.mutable_allocated_resources()->mutable_shared()->add_ports();
    port.set_label(std::to_string(number));
    port.set_value(number);
    port.set_host_ip(number == 83 ? "10.5.0.1" : "10.0.0.1");
  }

  network::Attachment own, other;
  own.spec.id = "a.task";
  own.spec.ports = {{.port = 80, .to = 8000, .protocol = kTcpProtocol, .floating_port = 8},
                    {.port = 81, .to = 81, .is_local = true}};
  other.spec.id = "b";
  other.spec.ports = {{.port = 90, .to = 90}};
  own.ipv4 = other.ipv4 = ip("172.17.0.2");

  const auto listed = [&](const char* address) {
    const AddressPorts ports = ports_of(alloc, {&own, &other}, sample_host().network_for(ip(address)).value());
    std::string text;
    for (const Forward& one : ports.forwards)
      text += std::format("{}/{} {} {}, ", one.port, one.protocol, one.to.text(), one.to_port);
    return text + ports.problem;
  };
  EXPECT_EQ(listed("10.0.0.9"), "8/6 172.17.0.2 8000, 82/6 10.0.0.1 82, 82/17 10.0.0.1 82, ");
  EXPECT_EQ(listed("fd00::9"), "82/6 fd00::1 82, 82/17 fd00::1 82, port 8 leads to a network without IPv6");
}

}  // namespace
}  // namespace steppe::floating
