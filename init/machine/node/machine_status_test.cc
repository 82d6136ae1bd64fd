#include "init/machine/node/machine_status.h"

#include <gtest/gtest.h>

#include "init/machine/node/console_line.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::node {
namespace {

TEST(MachineStatus, HasTheCodeOnlyInMaintenanceMode) {
  FlowStatus flow{.network = {{{"eth0", true, {"fd00::7/64"}}}, {}}, .waiting = true, .port = "4646", .code = "ABC"};
  EXPECT_EQ(page_of_flow(flow).setup_url, "https://[fd00::7]:4646");
  EXPECT_EQ(page_of_flow(flow).code, "ABC");

  flow.waiting = false;
  EXPECT_EQ(page_of_flow(flow), console::StatusPage{.addresses = {"eth0 fd00::7/64"}});
}

TEST(MachineStatus, SaysWhyItIsOffline) {
  EXPECT_TRUE(page_of_flow({}).problems.at(0).contains("no driver"));
  EXPECT_TRUE(page_of_flow({.network = {{{"eth0", false, {}}}, {}}}).problems.at(0).contains("has a link"));
  EXPECT_TRUE(page_of_flow({.network = {{{"eth0", true, {}}}, {}}}).problems.at(0).contains("without DHCP"));
}

TEST(MachineStatus, NamesANetworkCardWithoutADriver) {
  const kernel::TestTree tree;
  tree.write("sys/bus/pci/devices/0000:03:00.0/class", "0x020000\n");
  tree.write("sys/bus/pci/devices/0000:03:00.0/vendor", "0x10ec\n");
  tree.write("sys/bus/pci/devices/0000:03:00.0/device", "0x8127\n");
  const auto page_with = [&](std::vector<std::string> addresses) {
    console::StatusPage page{.addresses = std::move(addresses)};
    add_boot_status(tree.at() + "/", tree.at("run"), page);
    return page;
  };

  const std::vector<std::string> named = {"no driver runs the network controller 10ec:8127 at 0000:03:00.0"};
  EXPECT_EQ(page_with({}).problems, named);
  EXPECT_EQ(page_with({"eth0 10.0.0.7/24"}).notices, named);
  EXPECT_TRUE(page_with({"eth0 10.0.0.7/24"}).problems.empty());

  tree.write("sys/bus/pci/devices/0000:03:00.0/uevent", "DRIVER=r8169\n");
  EXPECT_TRUE(page_with({}).problems.empty());
}

TEST(MachineStatus, NamesOnlyServicesThatAreDownNow) {
  control::Reply reply{.count = 2};
  reply.services[0] = {.name = "time", .state = control::ServiceState::kReady, .crashes = 3};
  reply.services[1] = {"agent", control::ServiceState::kBackoff, 0, 1, "exited with 1", "cannot join"};

  console::StatusPage page;
  add_service_status(reply, page);
  EXPECT_EQ(page.problems,
            (std::vector<std::string>{"the agent service exited with 1 and starts again", "cannot join"}));
}

TEST(ConsoleLine, AServerIsOneAddress) {
  EXPECT_EQ(read_console_line("server 10.0.0.1")->server, "10.0.0.1:4646");
  EXPECT_EQ(read_console_line("server [fd00::1]:443")->server, "[fd00::1]:443");
  for (const char* line : {"server", "server a b", "server a:99999", "server https://a/"})
    EXPECT_EQ(read_console_line(line).error().code(), Code::kInvalid) << line;
}

}  // namespace
}  // namespace steppe::node
