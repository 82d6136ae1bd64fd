#include "agent/client/services/check_schedule.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

constexpr MonoTime kScheduleStart{1'000'000'000};

CheckSchedule fresh_schedule(Duration interval, size_t position = 0) {
  return {interval, "alloc", position, CheckMachine::Begin::kFresh, kScheduleStart};
}

TEST(CheckSchedule, AFewBeginAtOnceAndAllWithinTheirInterval) {
  EXPECT_EQ(fresh_schedule(10s, 7).next_run(), kScheduleStart);
  EXPECT_EQ(fresh_schedule(10s, 8).next_run(), kScheduleStart + 100ms);
  for (size_t position = 0; position < 1000; ++position)
    EXPECT_LT(fresh_schedule(1s, position).next_run(), kScheduleStart + 1s);
}

TEST(CheckSchedule, ABatchStaysTogether) {
  for (const Duration took : {0ms, 3ms, 40ms}) {
    CheckSchedule schedule = fresh_schedule(10s);
    EXPECT_TRUE(schedule.ran(CheckStatus::kPassing, kScheduleStart + took));
    EXPECT_EQ(schedule.next_run(), kScheduleStart + 10s);
  }
}

TEST(CheckSchedule, LaterBatchesOfAllocationsMoveApartOnce) {
  std::set<MonoTime> second_runs;
  for (int alloc = 0; alloc < 10; ++alloc) {
    CheckSchedule schedule(10s, std::to_string(alloc), 8, CheckMachine::Begin::kFresh, kScheduleStart);
    const MonoTime first = schedule.next_run();
    schedule.ran(CheckStatus::kPassing, first);
    const MonoTime second = schedule.next_run();
    EXPECT_LE(second, first + 10s);
    second_runs.insert(second);

    schedule.ran(CheckStatus::kPassing, second);
    EXPECT_EQ(schedule.next_run(), second + 10s);
  }
  EXPECT_GE(second_runs.size(), 7u);
}

TEST(CheckSchedule, ANewCheckIsTriedSoonerForAWhileWithoutCountingFailures) {
  CheckSchedule schedule = fresh_schedule(30s);
  EXPECT_TRUE(schedule.ran(CheckStatus::kCritical, kScheduleStart));
  for (int i = 1; i <= 20; ++i) {
    EXPECT_EQ(schedule.next_run(), kScheduleStart + i * 500ms);
    EXPECT_FALSE(schedule.ran(CheckStatus::kCritical, schedule.next_run()));
  }

  EXPECT_EQ(schedule.next_run(), kScheduleStart + 30s);
  EXPECT_TRUE(schedule.ran(CheckStatus::kCritical, schedule.next_run()));
}

TEST(CheckSchedule, AResumedCheckKeepsItsInterval) {
  CheckSchedule schedule(10s, "alloc", 0, CheckMachine::Begin::kResumed, kScheduleStart);
  EXPECT_TRUE(schedule.ran(CheckStatus::kCritical, kScheduleStart));
  EXPECT_EQ(schedule.next_run(), kScheduleStart + 10s);
}

}  // namespace
}  // namespace steppe::client
