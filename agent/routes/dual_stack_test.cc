#include "agent/routes/dual_stack.h"

#include <gtest/gtest.h>

namespace steppe::agent {
namespace {

TEST(DualStack, PrivateAddressesAreNearby) {
  for (const char* ip : {"::1", "fe80::7", "fd12::1", "fc00::1", "203.0.113.9"}) EXPECT_TRUE(is_nearby(ip, {})) << ip;
  for (const char* ip : {"2001:db8::1", "fe00::1", "64:ff9b::a00:1"}) EXPECT_FALSE(is_nearby(ip, {})) << ip;
}

TEST(DualStack, APublicAddressIsNearbyInTheHostsOwnNetwork) {
  const device::Interface card{
      .name = "eth0", .up = true, .addresses = {{.text = "2001:db8:0:10::5", .prefix = 60, .ipv6 = true}}};

  EXPECT_TRUE(is_nearby("2001:db8:0:1f::9", {card}));
  EXPECT_FALSE(is_nearby("2001:db8:0:20::9", {card}));
}

}  // namespace
}  // namespace steppe::agent
