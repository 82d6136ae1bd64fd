#include "init/machine/network/uplink_routes.h"

#include <gtest/gtest.h>

namespace steppe::network {
namespace {

kernel::Route route_by(int link, std::string_view destination, std::string_view gateway = "") {
  return {*kernel::IpPrefix::parse(destination), kernel::IpAddress::parse(gateway).value_or(kernel::IpAddress()), link};
}

kernel::Route copy_of(kernel::Route route) {
  route.metric = 1;
  route.table = kUplinkTable;
  return route;
}

class UplinkRoutes : public testing::Test {
 protected:
  std::string states(std::string_view wanted) const { return write_uplinks(uplink_states(settings_, seen_, wanted)); }
  std::vector<Action> actions(std::string_view wanted, const std::vector<kernel::Route>& present = {}) const {
    return uplink_actions(uplink_states(settings_, seen_, wanted), seen_, present);
  }

  Settings settings_{.uplinks = {"eth0", "wwan0"}, .metered = {"wwan0"}};
  const kernel::Route cable_ = route_by(2, "0.0.0.0/0", "10.0.0.1"), modem_ = route_by(3, "0.0.0.0/0");
  Observed seen_{.links = {{.index = 1, .name = "lo", .up = true, .loopback = true},
                           {.index = 2, .name = "eth0", .up = true, .carrier = true},
                           {.index = 3, .name = "wwan0", .carrier = true}},
                 .routes = {modem_, cable_, route_by(2, "10.0.0.0/24")}};
};

TEST_F(UplinkRoutes, UseTheWantedUplinkOrTheFirstUsableOne) {
  EXPECT_EQ(states(""), "eth0 usable in-use\nwwan0 usable metered\n");
  EXPECT_EQ(states("gone0"), states(""));
  EXPECT_EQ(states("wwan0"), "eth0 usable\nwwan0 usable metered in-use\n");
  EXPECT_EQ(read_uplinks(states("wwan0")), uplink_states(settings_, seen_, "wwan0"));

  seen_.links[1].carrier = false;
  EXPECT_EQ(states("eth0"), "eth0\nwwan0 usable metered in-use\n");
  std::erase(seen_.routes, modem_);
  EXPECT_EQ(states("eth0"), "eth0\nwwan0 metered\n");
  EXPECT_EQ(actions("eth0", {copy_of(cable_)}), std::vector<Action>{RemoveRoute{copy_of(cable_)}});
}

TEST_F(UplinkRoutes, AreReplacedInOneStep) {
  EXPECT_EQ(actions(""), std::vector<Action>{AddRoute{copy_of(cable_)}});
  EXPECT_TRUE(actions("", {copy_of(cable_)}).empty());
  EXPECT_EQ(actions("wwan0", {copy_of(cable_)}), std::vector<Action>{AddRoute{copy_of(modem_)}});
}

TEST_F(UplinkRoutes, CoverASharedNetworkAndIpv6) {
  seen_.routes.push_back(route_by(3, "10.0.0.0/24"));
  seen_.routes.push_back(route_by(3, "::/0"));
  const std::vector<Action> wanted{AddRoute{copy_of(route_by(2, "10.0.0.0/24"))},
                                   AddRoute{copy_of(route_by(1, "::/0"))}};
  EXPECT_EQ(actions("eth0", {copy_of(cable_)}), wanted);
}

TEST_F(UplinkRoutes, LeaveAModemToItsJob) {
  EXPECT_EQ(dhcp_links(settings_, seen_), std::vector<std::string>{"eth0"});
  EXPECT_TRUE(next_actions(settings_, seen_).empty());

  const std::vector<std::string> both{"eth0", "wwan0"};
  EXPECT_EQ(dhcp_links(Settings(), seen_), both) << "some sticks that act as routers have that name";
  settings_.links.push_back({.match = {.name = "wwan0"}});
  EXPECT_EQ(dhcp_links(settings_, seen_), both);
}

}  // namespace
}  // namespace steppe::network
