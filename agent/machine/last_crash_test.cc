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

std::string trace_of(std::string_view record) {
  const kernel::TestTree tree;
  tree.write("state/log/pstore/001700000000-dmesg-ramoops-0", "Panic#1 Part1\n Comm: x\n earlier_crash+0x1/0x2\n");
  tree.write("state/log/pstore/001800000000-dmesg-ramoops-0", record);
  return read_panic_trace(tree.at());
}

TEST(PanicTrace, FollowsThePanicAndLeavesOutWarningsAndGuesses) {
  EXPECT_EQ(trace_of(R"(Panic#1 Part1
<4>[    3.0] CPU: 0 UID: 0 PID: 9 Comm: kworker/0:1 Not tainted
<4>[    3.0] RIP: 0010:only_warned+0x1a/0x20
<0>[    9.1] Kernel panic - not syncing: sysrq triggered crash
<4>[    9.1] CPU: 0 UID: 0 PID: 412 Comm: sh Not tainted
<4>[    9.1] Call Trace:
<4>[    9.1]  dump_stack_lvl+0x5d/0x80
<4>[    9.1]  panic+0x118/0x2db
<4>[    9.1]  ? _printk+0x6c/0x90
<4>[    9.1]  sysrq_handle_crash+0x1a/0x20
<4>[    9.1]  __handle_sysrq.cold+0x9b/0xde
<4>[    9.1] RIP: 0033:0x7f3a5c1
)"),
            "sysrq_handle_crash < __handle_sysrq.cold");
}

TEST(PanicTrace, OfAnOopsComesBeforeThePanic) {
  EXPECT_EQ(trace_of(R"(Panic#2 Part1
<4>[    9.1] CPU: 1 UID: 0 PID: 0 Comm: swapper/1 Not tainted
<4>[    9.1] pc : tg3_poll+0x1a/0x20 [tg3]
<4>[    9.1] Call trace:
<4>[    9.1]  tg3_poll+0x1a/0x20 [tg3]
<4>[    9.1]  net_rx_action+0x2c/0x390
<0>[    9.1] Kernel panic - not syncing: Fatal exception in interrupt
)"),
            "tg3_poll < net_rx_action");
  EXPECT_EQ(trace_of("Panic#1 Part1\n<0>Kernel panic - not syncing: no stack\n"), "");
  EXPECT_EQ(read_panic_trace("/absent"), "");
}

}  // namespace
}  // namespace steppe::machine_api
