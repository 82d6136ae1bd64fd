#include "init/machine/install/boot_entry.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::install {
namespace {

using namespace std::string_literals;

TEST(BootEntry, comes_first_leaves_the_others_and_is_not_doubled) {
  const std::string suffix = "-8be4df61-93ca-11d2-aa0d-00e098032b8c";
  const kernel::TestTree tree;
  tree.write("Boot0000" + suffix, "\7\0\0\0another system"s);
  tree.write("BootOrder" + suffix, "\7\0\0\0\0\0"s);
  const std::string option = load_option({.number = 1, .first = 2048, .last = 4095}, "EFI/X.EFI");

  for (int time = 0; time < 2; ++time)
    EXPECT_EQ(add_boot_entry(*kernel::Beneath::at(tree.at()), option).value_or(""), "Boot0001");
  EXPECT_EQ(tree.read("BootOrder" + suffix), "\7\0\0\0\1\0\0\0"s);
  EXPECT_EQ(tree.read("Boot0001" + suffix), "\7\0\0\0"s + option);
  EXPECT_EQ(tree.read("Boot0000" + suffix), "\7\0\0\0another system"s);
  EXPECT_EQ(load_le<uint16_t>(&option[4]), 42 + 26 + 4) << "the partition, the file and the end";
}

TEST(BootEntry, can_stay_behind_the_network_or_be_the_next_one) {
  const std::string suffix = "-8be4df61-93ca-11d2-aa0d-00e098032b8c";
  const kernel::TestTree tree;
  tree.write("Boot0000" + suffix, "\7\0\0\0another system"s);
  tree.write("Boot0001" + suffix, "\7\0\0\0\1\0\0\0\x08\0\0\0\3\x0b\4\0\x7f\xff\4\0"s);  // a MAC node, and the end
  tree.write("BootOrder" + suffix, "\7\0\0\0\0\0\1\0"s);
  const kernel::Beneath variables = *kernel::Beneath::at(tree.at());
  const std::string option = load_option({.number = 1}, "EFI/X.EFI");

  ASSERT_TRUE(add_boot_entry(variables, option, BootPlace::kBehindNetwork).ok());
  EXPECT_EQ(tree.read("BootOrder" + suffix), "\7\0\0\0\1\0\2\0\0\0"s);
  EXPECT_EQ(tree.read("BootNext" + suffix), "(missing)");

  ASSERT_TRUE(add_boot_entry(variables, option, BootPlace::kFirstAndNext).ok());
  EXPECT_EQ(tree.read("BootNext" + suffix), "\7\0\0\0\2\0"s);
}

TEST(BootEntry, stays_behind_a_network_entry_without_a_mac_node) {
  const std::string suffix = "-8be4df61-93ca-11d2-aa0d-00e098032b8c";
  const auto legacy = [](char kind) {
    return "\7\0\0\0\1\0\0\0\x0d\0\0\0\5\1\x09\0"s + kind + "\0\0\0\0\x7f\xff\4\0"s;
  };
  const kernel::TestTree tree;
  tree.write("Boot0000" + suffix, legacy('\x82'));  // UEFI:Removable Device
  tree.write("Boot0001" + suffix, legacy('\x83'));  // UEFI:Network Device
  tree.write("BootOrder" + suffix, "\7\0\0\0\0\0\1\0"s);

  const std::string option = load_option({.number = 1}, "EFI/X.EFI");
  ASSERT_TRUE(add_boot_entry(*kernel::Beneath::at(tree.at()), option, BootPlace::kBehindNetwork).ok());
  EXPECT_EQ(tree.read("BootOrder" + suffix), "\7\0\0\0\1\0\2\0\0\0"s);
}

}  // namespace
}  // namespace steppe::install
