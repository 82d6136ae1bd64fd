#include "init/sys/device/network_cards.h"

#include <gtest/gtest.h>

#include "init/base/text.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::device {
namespace {

TEST(NetworkCards, UsbAndMadeUpAddressesCountOnlyWithoutOthers) {
  const kernel::TestTree tree;
  const auto add = [&](const std::string& name, const char* address, const char* uevent, const char* assigned) {
    tree.write("sys/class/net/" + name + "/type", "1\n");
    tree.write("sys/class/net/" + name + "/address", address);
    tree.write("sys/class/net/" + name + "/addr_assign_type", assigned);
    if (uevent != nullptr) tree.write("sys/class/net/" + name + "/device/uevent", uevent);
    return join(identifying_addresses(network_cards(tree.at())), " ");
  };

  EXPECT_EQ(add("bridge", "02:00:00:00:00:01\n", nullptr, "3\n"), "");
  EXPECT_EQ(add("phone", "06:00:00:00:00:01\n", "DEVTYPE=usb_interface\n", "1\n"), "06:00:00:00:00:01");
  EXPECT_EQ(add("eth0", "40:00:00:00:00:01\n", "DEVTYPE=usb_interface\n", "0\n"), "40:00:00:00:00:01");
  EXPECT_EQ(add("eth1", "52:54:00:00:01:0A\n", "DRIVER=igb\n", "0\n"), "52:54:00:00:01:0a");

  tree.write("sys/class/net/eth2/bonding_slave/perm_hwaddr", "52:54:00:00:01:02\n");
  EXPECT_EQ(add("eth2", "52:54:00:00:01:0a\n", "DRIVER=igb\n", "3\n"), "52:54:00:00:01:02 52:54:00:00:01:0a");

  tree.make_directory("sys/class/net/eth0/of_node");
  EXPECT_EQ(network_cards(tree.at()).at(0).origin, NetworkCard::Origin::kBuiltIn) << "a Pi 3's own";
}

}  // namespace
}  // namespace steppe::device
