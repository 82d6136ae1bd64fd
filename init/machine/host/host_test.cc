#include <gtest/gtest.h>

#include "init/machine/host/device_links.h"
#include "init/machine/host/device_nodes.h"
#include "init/machine/host/kernel_tuning.h"
#include "init/machine/host/system_files.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::host {
namespace {

using kernel::FileType;
using kernel::TestTree;

TEST(DeviceNodes, a_module_with_a_name_and_a_number_has_a_static_node) {
  EXPECT_EQ(static_nodes(
                "steppe-modules 1\nalias char-major-10-200 tun\nalias char-major-21-* sg\nalias char-major-4-1 other\n"
                "alias devname:net/tun tun\nalias devname:sg sg\nalias fs-xfs xfs\n"),
            (std::vector<StaticNode>{{"net/tun", 10, 200}}));
}

TEST(DeviceNodes, have_debians_groups_and_modes) {
  EXPECT_EQ(node_access("ttyUSB0", FileType::kCharDevice), (NodeAccess{20, 0660}));
  EXPECT_EQ(node_access("dri/card1", FileType::kCharDevice), (NodeAccess{44, 0660}));
  EXPECT_EQ(node_access("fuse", FileType::kCharDevice), (NodeAccess{0, 0666}));
  EXPECT_EQ(node_access("sda", FileType::kBlockDevice), (NodeAccess{6, 0660}));
  EXPECT_FALSE(node_access("tpm0", FileType::kCharDevice));
}

TEST(DeviceLinks, a_serial_adapter_has_udevs_names_while_it_is_plugged_in) {
  const TestTree tree;
  const std::string usb = "sys/devices/pci0000:00/0000:00:14.0/usb1/1-2/", tty = usb + "1-2:1.0/ttyUSB0/tty/ttyUSB0";
  tree.write(usb + "idVendor", "1a86\n");
  tree.write(usb + "product", "USB  Serial/../x\n");
  tree.write(usb + "1-2:1.0/bInterfaceNumber", "00\n");
  tree.write(tty + "/device/port_number", "0\n");
  tree.write("dev/ttyUSB0", "the node");
  tree.make_directory("sys/class/tty");
  std::filesystem::create_symlink(tree.at(tty), tree.at("sys/class/tty/ttyUSB0"));

  const Result<kernel::Beneath> dev = kernel::Beneath::at(tree.at("dev"));
  sync_links(*dev, "serial", serial_links(tree.at()));
  EXPECT_EQ(tree.read("dev/serial/by-id/usb-1a86_USB_Serial_.._x-if00-port0"), "the node");
  EXPECT_EQ(tree.read("dev/serial/by-path/pci-0000:00:14.0-usb-0:2:1.0-port0"), "the node");

  sync_links(*dev, "serial", {});
  EXPECT_TRUE(dev->list("serial/by-id")->empty());
}

TEST(DeviceLinks, a_label_is_one_name) {
  EXPECT_EQ(escape_link_name("my photos"), "my\\x20photos");
  EXPECT_EQ(escape_link_name("../x"), "\\x2e.\\x2fx");
}

TEST(Sysctls, are_tried_again_and_restored) {
  const TestTree tree;
  Sysctls sysctls(tree.at());
  EXPECT_EQ(sysctls.apply({{"net/late", "2"}}).size(), 1U);

  tree.write("proc/sys/net/late", "1\n");
  for (const std::string value : {"2", "3"}) {
    EXPECT_TRUE(sysctls.apply({{"net/late", value}}).empty());
    EXPECT_EQ(tree.read("proc/sys/net/late"), value + "\n");
  }

  EXPECT_TRUE(sysctls.apply({}).empty());
  EXPECT_EQ(tree.read("proc/sys/net/late"), "1\n");
}

TEST(ModuleParameters, are_written_only_where_they_differ) {
  const TestTree tree;
  tree.write("sys/module/m/parameters/mask", "255\n");
  tree.write("sys/module/m/parameters/on", "N\n");

  EXPECT_TRUE(set_module_parameters(tree.at(), "m", {{"mask", "0xff"}, {"on", "1"}}).empty());
  EXPECT_EQ(tree.read("sys/module/m/parameters/mask"), "255\n");
  EXPECT_EQ(tree.read("sys/module/m/parameters/on"), "1\n");
}

TEST(SystemFiles, a_secret_is_roots_and_goes_with_its_block) {
  const TestTree tree;
  const Result<kernel::Beneath> run = kernel::Beneath::at(tree.at());
  ASSERT_TRUE(write_config_files(*run, {{"/etc/steppe/tls/key", {"sesame"}}}).ok());
  EXPECT_EQ(run->stat("files/tls/key")->mode, 0600U);

  ASSERT_TRUE(write_config_files(*run, {}).ok());
  EXPECT_FALSE(run->stat("files/tls/key").ok());
}

TEST(SystemFiles, the_reserve_leaves_a_small_machine_half) {
  EXPECT_EQ(reserved_memory_mib(Bytes::mib(200)), 100U);
  EXPECT_EQ(reserved_memory_mib(Bytes::gib(4)), 240U);
  EXPECT_EQ(reserved_memory_mib(Bytes::gib(512)), 1024U);
}

}  // namespace
}  // namespace steppe::host
