#include "agent/cli/rented/carried_network.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "init/machine/machine_config.h"

namespace steppe::rented {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Origin = LiveAddress::Origin;

kernel::IpPrefix prefix(std::string_view text) { return *kernel::IpPrefix::parse(text); }
kernel::IpAddress ip(std::string_view text) { return *kernel::IpAddress::parse(text); }

LiveNetwork rented_server() {
  return {.links = {{.index = 1, .name = "lo", .loopback = true},
                    {.index = 2, .name = "enp1s0", .address = "02:00:00:00:00:07", .mtu = 1500},
                    {.index = 3, .name = "enp2s0", .address = "02:00:00:00:00:08", .mtu = 1500}},
          .addresses = {{2, prefix("203.0.113.7/32")}},
          .routes = {{prefix("0.0.0.0/0"), ip("198.51.100.1"), 2}},
          .resolver_files = {"nameserver 192.0.2.53\n"}};
}

network::Settings as_the_machine_reads(const LiveNetwork& live) {
  const Result<CarriedNetwork> carried = carry_network(live);
  EXPECT_TRUE(carried.ok()) << carried.error().message();

  hcl::Diagnostics faults;
  const machine::MachineConfig config = machine::read_machine_config("steppe.hcl", carried->document, faults);
  EXPECT_FALSE(faults.has_errors()) << carried->document;
  return config.network;
}

TEST(CarriedNetwork, KeepsAGatewayOutsideTheAddress) {
  const network::Settings settings = as_the_machine_reads(rented_server());

  const network::LinkSettings wanted{.match = {.address = "02:00:00:00:00:07"},
                                     .dhcp = false,
                                     .addresses = {prefix("203.0.113.7/32")},
                                     .routes = {{prefix("0.0.0.0/0"), ip("198.51.100.1")}}};
  EXPECT_THAT(settings.links, ElementsAre(wanted));
  EXPECT_THAT(settings.dns, ElementsAre(ip("192.0.2.53")));
  EXPECT_FALSE(settings.others_by_dhcp);
}

TEST(CarriedNetwork, LeavesOutTheKernelsRoutesAndSecondRoutesToOneDestination) {
  LiveNetwork live = rented_server();
  live.addresses.push_back({2, prefix("2001:db8::7/64")});
  live.routes.insert(live.routes.end(), {{prefix("0.0.0.0/0"), ip("198.51.100.2"), 2, 200},
                                         {prefix("198.51.100.1/32"), {}, 2},
                                         {prefix("2001:db8::/64"), {}, 2, 256},
                                         {prefix("fe80::/64"), {}, 2, 256},
                                         {prefix("::/0"), ip("fe80::1"), 2, 1024}});

  using Route = network::RouteSettings;
  EXPECT_THAT(as_the_machine_reads(live).links.at(0).routes,
              ElementsAre(Route{prefix("0.0.0.0/0"), ip("198.51.100.1")}, Route{prefix("198.51.100.1/32"), {}},
                          Route{prefix("::/0"), ip("fe80::1"), 1024}));
}

TEST(CarriedNetwork, KeepsALeaseAndDropsPrivacyAddresses) {
  LiveNetwork live = rented_server();
  live.links[2].mtu = 1400;
  live.links[2].permanent_address = "02:00:00:00:00:09";
  live.addresses.push_back({3, prefix("10.0.0.7/24"), Origin::kLeased});
  live.addresses.push_back({3, prefix("2001:db8::99/64"), Origin::kTemporary});

  const network::LinkSettings wanted{
      .match = {.address = "02:00:00:00:00:09"}, .dhcp = true, .addresses = {prefix("10.0.0.7/24")}, .mtu = 1400};
  EXPECT_EQ(as_the_machine_reads(live).links.at(1), wanted);
}

TEST(CarriedNetwork, LooksPastALocalResolver) {
  LiveNetwork live = rented_server();
  live.resolver_files = {"nameserver 127.0.0.53\nnameserver ::1\n",
                         "# nameserver 192.0.2.1\nnameserver\t192.0.2.2 # first\nsearch  example.org .\n"};

  const network::Settings settings = as_the_machine_reads(live);
  EXPECT_THAT(settings.dns, ElementsAre(ip("192.0.2.2")));
  EXPECT_THAT(settings.search, ElementsAre("example.org"));

  live.resolver_files.pop_back();
  EXPECT_THAT(carry_network(live)->warnings, ElementsAre(HasSubstr("no name server")));
}

TEST(CarriedNetwork, RefusesWhatWouldCutTheMachineOff) {
  LiveNetwork bonded = rented_server(), multipath = rented_server(), offline = rented_server();
  bonded.links[1].kind = "bond";
  multipath.routes[0].link = 0;
  offline.addresses.clear();

  EXPECT_THAT(carry_network(bonded).error().message(), HasSubstr("enp1s0, which is no network card"));
  EXPECT_THAT(carry_network(multipath).error().message(), HasSubstr("several next hops"));
  EXPECT_EQ(carry_network(offline).error().code(), Code::kNotFound);
}

}  // namespace
}  // namespace steppe::rented
