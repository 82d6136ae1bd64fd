#include "init/control/cold_start.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::control {
namespace {

TEST(ColdStart, TheAlarmIsSetOnlyAtTheEndAndAMachineWithoutOneDoesNotGoOff) {
  const std::string alarm = "sys/class/rtc/rtc0/wakealarm";
  const kernel::TestTree tree;
  tree.make_directory("run/steppe");
  EXPECT_EQ(ask_for_cold_start(tree.at()).error().code(), Code::kUnsupported);
  EXPECT_TRUE(may_power_off(tree.at()));

  tree.write(alarm, "");
  ASSERT_TRUE(ask_for_cold_start(tree.at()).ok());
  EXPECT_EQ(tree.read(alarm), "0");
  EXPECT_TRUE(may_power_off(tree.at()));
  EXPECT_EQ(tree.read(alarm), "+60");

  std::filesystem::remove(tree.at(alarm));
  EXPECT_FALSE(may_power_off(tree.at()));
  cancel_cold_start(tree.at());
  EXPECT_TRUE(may_power_off(tree.at()));
}

}  // namespace
}  // namespace steppe::control
