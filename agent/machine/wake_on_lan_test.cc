#include "agent/machine/wake_on_lan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <net/if.h>

namespace steppe::machine_api {
namespace {

TEST(WakeOnLan, GoesOutOnLinksToTheTargetsNetworksAlone) {
  const auto link = [](const char* name, const char* address, uint8_t prefix, uint32_t flags = IFF_BROADCAST) {
    return device::Interface{.name = name, .up = true, .addresses = {{address, prefix}}, .flags = flags};
  };
  const std::vector<device::Interface> links{link("eth0", "10.0.0.2", 24), link("eth1", "10.0.1.2", 24),
                                             link("wg0", "10.0.9.2", 8, IFF_POINTOPOINT), link("eth2", "fd00::2", 64)};
  schema::WakeTarget target;
  target.add_addresses("10.0.1.7");
  target.add_addresses("fd00::7");
  EXPECT_THAT(links_towards(target, links), testing::ElementsAre("eth1", "eth2"));

  EXPECT_EQ(magic_packet("02:00:5e:10:00:01").value().size(), 102U);
  EXPECT_FALSE(magic_packet("02:00:5e:10:00").ok());
}

}  // namespace
}  // namespace steppe::machine_api
