#include "init/machine/node/machine_status.h"

#include <gtest/gtest.h>

#include "init/machine/node/console_line.h"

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
