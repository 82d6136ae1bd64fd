#include "agent/client/dns/bridge_servers.h"

#include <gtest/gtest.h>

namespace steppe::client {
namespace {

std::string socket_line(const std::string& local) {
  return "  12: " + local + " 00000000:0000 07 00000000:00000000 00:00000000 00000000   101        0 4711 2 0000 0\n";
}

TEST(BridgeServers, ASocketCountsOnTheAddressOrOnAll) {
  for (const char* local : {"01401AAC:0035", "00000000:0035", "00000000000000000000000000000000:0035"})
    EXPECT_EQ(dns_socket_at("sl local_address\n" + socket_line(local), "172.26.64.1"), "4711") << local;
  for (const char* local : {"3500007F:0035", "01401AAC:2198"})
    EXPECT_EQ(dns_socket_at(socket_line(local), "172.26.64.1"), "") << local;
}

}  // namespace
}  // namespace steppe::client
