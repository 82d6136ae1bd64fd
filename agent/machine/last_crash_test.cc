#include "agent/machine/last_crash.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::machine_api {
namespace {

std::string crash_after(std::string_view last_end, std::string_view boot_status) {
  const kernel::TestTree tree;
  tree.write("run/steppe/last-end", last_end);
  tree.write("sys/class/watchdog/watchdog0/identity", "SP5100 TCO timer\n");
  tree.write("sys/class/watchdog/watchdog0/bootstatus", boot_status);
  return read_last_crash(tree.at());
}

TEST(LastCrash, IsAPanicOrAWatchdog) {
  EXPECT_EQ(crash_after("orderly no\ncause kernel panic: Fatal exception\n", "32\n"), "kernel panic: Fatal exception");
  EXPECT_EQ(crash_after("orderly no\n", "32\n"), "watchdog reset: the system stopped responding to SP5100 TCO timer");
  EXPECT_TRUE(crash_after("orderly yes\nreason 4 not ready\n", "0\n").starts_with("watchdog reboot"));
}

TEST(LastCrash, IsNeitherAPowerCutNorAReboot) {
  EXPECT_EQ(crash_after("orderly no\n", "0\n"), "");
  EXPECT_EQ(crash_after("orderly yes\nreason 1 asked for\nwhy cause unknown\n", "32\n"), "");
}

}  // namespace
}  // namespace steppe::machine_api
