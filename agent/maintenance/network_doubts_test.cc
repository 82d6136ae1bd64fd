#include "agent/maintenance/network_doubts.h"

#include <gtest/gtest.h>
#include <net/if.h>

#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::maintenance {
namespace {

std::string doubts_about(const std::string& fields) {
  schema::SetupRequest request;
  EXPECT_TRUE(schema::read_json("{" + fields + "}", &request).ok());

  const std::vector<device::Interface> cards{
      {.name = "eth0", .addresses = {{"10.97.0.1", 24}}, .flags = IFF_RUNNING, .hardware = "a"},
      {.name = "eth1", .hardware = "b"}};
  return join(network_doubts(request, cards, "10.97.0.99"), " ");
}

TEST(NetworkDoubts, HasNoneAboutWhatWorks) {
  for (const char* fields : {
           R"("Link": "b", "DNS": "192.0.2.53")",
           R"("Link": "a", "Address": "10.97.0.20/24", "Gateway": "10.97.0.254", "DNS": "192.0.2.53")",
           R"("Link": "a", "Address": "10.97.0.20/24")",
           R"("Link": "a", "Address": "10.97.0.255/16")",
           R"("Link": "a", "Address": "fd00::7/64", "Gateway": "fe80::1")",
           R"("Address": "203.0.113.7/32", "Gateway": "198.51.100.1")",
           R"("Link": "a", "VLAN": "10", "Address": "192.0.2.5/24")",
           R"("Link": "b", "Address": "10.0.0.0/31", "Gateway": "10.0.0.1", "WifiName": "home")",
       })
    EXPECT_EQ(doubts_about(fields), "") << fields;
}

TEST(NetworkDoubts, NamesEachSlip) {
  const std::pair<const char*, const char*> slips[] = {
      {R"("Address": "10.79.0.20/24", "Gateway": "10.97.0.254")", "gateway 10.97.0.254 is outside"},
      {R"("Address": "10.97.0.20/24", "Gateway": "10.97.0.20")", "own address"},
      {R"("Address": "10.97.0.20/24", "Gateway": "10.97.0.0")", "gateway 10.97.0.0 is not"},
      {R"("Address": "10.97.0.255/24")", "not the address of a host"},
      {R"("Address": "127.0.0.2/8")", "not the address of a host"},
      {R"("Address": "10.97.0.99/24")", "your computer"},
      {R"("Address": "10.97.0.20/24", "DNS": "192.0.2.53")", "without a gateway"},
      {R"("Link": "a", "Address": "10.79.0.20/24", "Gateway": "10.79.0.1")", "eth0 now has 10.97.0.1/24"},
      {R"("Link": "b", "Address": "10.97.0.20/24")", "eth1 has no link"},
  };
  for (const auto& [fields, expected] : slips) EXPECT_TRUE(doubts_about(fields).contains(expected)) << fields;
}

}  // namespace
}  // namespace steppe::maintenance
