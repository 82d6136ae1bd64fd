#include "drivers/devices/card_sleep.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "drivers/devices/card_dialect.h"

namespace steppe::devices {
namespace {

MonoTime after(int64_t seconds) { return MonoTime{} + std::chrono::seconds(seconds); }

TEST(CardSleep, AnIdleCardIsLeftAloneForLongerThanItsDelay) {
  using enum CardSleep::State;
  const Replies active = {{0, "active\n"}, {0, "auto\n"}, {0, "5000\n"}};
  CardSleep sleep;
  EXPECT_EQ(sleep.state(active, after(0)), kAwake);

  sleep.was_read(true, after(0));
  EXPECT_EQ(sleep.state(active, after(9)), kResting);
  EXPECT_EQ(sleep.state(active, after(10)), kAwake) << "a screen or a task keeps it awake";
  EXPECT_EQ(sleep.state({{0, "suspended\n"}, active[1], active[2]}, after(60)), kAsleep);
  EXPECT_EQ(sleep.state({active[0], {0, "on\n"}, active[2]}, after(5)), kAwake);
  EXPECT_EQ(sleep.state({active[0], active[1], {0, "-1\n"}}, after(5)), kAwake);
  EXPECT_EQ(sleep.state(Replies(3, {ENOENT, ""}), after(5)), kAwake);

  sleep.was_read(false, after(10));
  EXPECT_EQ(sleep.state(active, after(15)), kAwake);
}

TEST(CardSleep, ARefusedReadIsNoMissingFeature) {
  const std::unique_ptr<CardDialect> dialect = sysfs_dialect({.driver = "amdgpu", .hwmon = "/hwmon"});
  Replies replies(dialect->describe().size(), {ENOENT, ""});
  replies[0].code = EOPNOTSUPP;
  EXPECT_EQ(dialect->described(replies)->unread, 0);

  replies[4].code = EBUSY;
  replies[5].code = EPERM;
  EXPECT_EQ(dialect->described(replies)->unread, 2);
}

}  // namespace
}  // namespace steppe::devices
