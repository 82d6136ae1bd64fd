#include "agent/machine/needed_drivers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "init/sys/kernel/test_tree.h"

namespace steppe::machine_api {
namespace {

using testing::ElementsAre;

TEST(NeededDrivers, AreTheLoadableModulesOnTheWayToADevice) {
  kernel::TestTree tree;
  const auto link = [&](const std::string& from, const std::string& to) {
    const std::filesystem::path path = tree.at("sys/" + from);
    std::filesystem::create_directories(path.parent_path());
    std::filesystem::create_directories(tree.at("sys/" + to));
    std::filesystem::create_symlink(tree.at("sys/" + to), path);
  };
  for (const std::string name : {"ahci", "libata", "igb", "uas"})
    tree.write("sys/module/" + name + "/initstate", "live\n");
  link("module/libata/holders/ahci", "module/ahci");
  link("devices/pci/driver/module", "module/built_in");

  tree.write("proc/self/mountinfo", "20 1 254:0 / /state rw - ext4 /dev/dm-0 rw\n21 1 0:9 / /efi rw - tmpfs none rw\n");
  link("dev/block/254:0", "devices/virtual/dm-0");
  link("devices/virtual/dm-0/slaves/sda2", "devices/pci/sata/sda/sda2");
  link("devices/pci/sata/driver/module", "module/ahci");

  link("devices/pci/card/driver/module", "module/igb");
  for (const std::string name : {"eth0", "eth1"}) {
    link("class/net/" + name, "devices/pci/card/" + name);
    link("class/net/" + name + "/device", "devices/pci/card");
  }
  tree.write("sys/class/net/eth1/carrier", "1\n");
  tree.write("sys/class/net/lo/carrier", "1\n");

  schema::MachineReport report;
  describe_needed_drivers(tree.at(), report);
  ASSERT_EQ(report.boot_disks_size(), 1);
  EXPECT_THAT(report.boot_disks(0).modules(), ElementsAre("ahci", "libata"));
  ASSERT_EQ(report.connected_cards_size(), 1);
  EXPECT_EQ(report.connected_cards(0).name(), "eth1");
  EXPECT_THAT(report.connected_cards(0).modules(), ElementsAre("igb"));
}

}  // namespace
}  // namespace steppe::machine_api
