#include "agent/model/schedule/hours.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

using namespace std::chrono_literals;

Result<Hours> hours_of(const char* start, const char* end, const char* zone = "Europe/Berlin") {
  schema::TaskSchedule schedule;
  schedule.mutable_cron()->set_start(start);
  schedule.mutable_cron()->set_end(end);
  schedule.mutable_cron()->set_timezone(zone);
  return Hours::parse(schedule);
}

WallTime utc(std::chrono::sys_seconds time) { return {Duration(time.time_since_epoch()).count()}; }

// Lists the starts (+) and ends (-) in the 48 hours from noon of that day, in UTC.
std::string changes(const Result<Hours>& hours, std::chrono::sys_days day) {
  if (!hours.ok()) return hours.error().message();

  std::string text;
  for (std::chrono::sys_seconds time = day + 12h; time < day + 60h; time += 1min) {
    const bool runs = hours->contains(utc(time));
    if (runs != hours->contains(utc(time - 1s))) text += std::format("{}{:%a %R} ", runs ? '+' : '-', time);
  }
  return text;
}

constexpr std::chrono::sys_days kFriday = 2027y / 1 / 8, kBeforeSummer = 2027y / 3 / 27,
                                kBeforeWinter = 2027y / 10 / 30;

TEST(Hours, LastFromAStartToTheNextEnd) {
  EXPECT_EQ(changes(hours_of("30 9 * * MON-FRI *", "0 16", "America/New_York"), kFriday), "+Fri 14:30 -Fri 21:00 ");
  EXPECT_EQ(changes(hours_of("0 22 * * MON-FRI *", "0 6"), kFriday), "+Fri 21:00 -Sat 05:00 ");
  EXPECT_EQ(changes(hours_of("0 0 * * FRI-SAT *", "0 0", "UTC"), kFriday), "-Sun 00:00 ");
  EXPECT_EQ(changes(hours_of("0 1,13 * * SAT *", "0 5,15", "UTC"), kFriday),
            "+Sat 01:00 -Sat 05:00 +Sat 13:00 -Sat 15:00 ");
}

TEST(Hours, FollowDaylightSavingTime) {
  const Result<Hours> nights = hours_of("0 22 * * * *", "0 6");
  EXPECT_EQ(changes(nights, kBeforeSummer), "+Sat 21:00 -Sun 04:00 +Sun 20:00 -Mon 04:00 ");
  EXPECT_EQ(changes(nights, kBeforeWinter), "+Sat 20:00 -Sun 05:00 +Sun 21:00 -Mon 05:00 ");
}

TEST(Hours, ASkippedTimeTakesEffectAtTheJump) {
  EXPECT_EQ(changes(hours_of("30 2 * * SUN *", "0 6"), kBeforeSummer), "+Sun 01:00 -Sun 04:00 ");
  EXPECT_EQ(changes(hours_of("0 22 * * SAT *", "30 2"), kBeforeSummer), "+Sat 21:00 -Sun 01:00 ");
}

TEST(Hours, ARepeatedTimeTakesEffectOnce) {
  EXPECT_EQ(changes(hours_of("30 2 * * SUN *", "0 6"), kBeforeWinter), "+Sun 00:30 -Sun 05:00 ");
  EXPECT_EQ(changes(hours_of("0 22 * * SAT *", "30 2"), kBeforeWinter), "+Sat 20:00 -Sun 00:30 ");
  EXPECT_EQ(changes(hours_of("0 22 * * SAT *", "0 3"), kBeforeWinter), "+Sat 20:00 -Sun 02:00 ");
}

TEST(Hours, NameTheNextStart) {
  EXPECT_EQ(hours_of("0 22 * * MON *", "0 6")->next_start(utc(kFriday)), "2027-01-11 22:00 Europe/Berlin");
  EXPECT_EQ(hours_of("0 22 * * * 2020", "0 6")->next_start(utc(kFriday)), std::nullopt);
  EXPECT_FALSE(hours_of("0 22 * * * *", "0 6", "UTC")->contains({}));
}

TEST(Hours, AnErrorNamesItsKey) {
  EXPECT_TRUE(changes(hours_of("22:00", "0 6"), kFriday).starts_with("schedule: start"));
  EXPECT_TRUE(changes(hours_of("@daily", "0 6 * *"), kFriday).contains("a minute and an hour"));
  EXPECT_TRUE(changes(hours_of("@daily", "0 24"), kFriday).starts_with("schedule: end"));
  EXPECT_TRUE(changes(hours_of("@daily", "0 6", "Mars/Olympus"), kFriday).starts_with("schedule: timezone"));
  EXPECT_TRUE(changes(Hours::parse({}), kFriday).contains("`cron` block"));
  EXPECT_TRUE(hours_of("@daily", "0 6", "").ok());
}

}  // namespace
}  // namespace steppe::model
