#include "agent/fleets/probation.h"

#include <gtest/gtest.h>

#include <fstream>

#include "agent/schema/alloc.pb.h"
#include "init/base/bytes.h"

namespace steppe::fleets::probation_test {

using namespace std::chrono_literals;

class Probation : public testing::Test {
 protected:
  Probation() { record.set_good_version(1); }

  void update(uint64_t version = 2) {
    const schema::DeviceRecord before = record;
    record.set_earlier_version(record.good_version());
    record.set_good_version(version);
    conduct = {.probation = conduct.probation, .healthy_at = now, .has_own_verdict = true};
    watch_probation(before, conduct, now, record);
  }
  void pass(Duration time) {
    now = now + time;
    watch_probation(schema::DeviceRecord(record), conduct, now, record);
  }
  void crash(const std::string& task = "a", Duration after = 6s) {
    conduct.crashes.push_back({.task = task, .at = now + after, .cycle = 6s, .message = "exit 1"});
    pass(after);
  }
  void crash_for_a_minute() {
    crash();
    crash("a", 1min);
  }

  schema::DeviceRecord record;
  Conduct conduct{.probation = 10min};
  WallTime now{1};
};

TEST_F(Probation, TheSecondCrashOfATaskSendsTheDeviceBack) {
  update();
  crash();
  crash("b", 1min);
  EXPECT_EQ(record.probation().doubt(), "exit 1");

  crash();
  EXPECT_EQ(record.good_version(), 1U);
  EXPECT_EQ(record.failure().message(), "Version 2 failed its probation: exit 1");
  EXPECT_EQ(record.failure().blame(), schema::DeviceFailure::UNDECIDED);
}

TEST_F(Probation, CrashesThatEndWithinAMinuteAreOneIncident) {
  update();
  for (int i = 0; i < 10; ++i) crash();
  pass(10min);
  EXPECT_FALSE(record.has_failure());
  EXPECT_FALSE(record.has_probation());
}

TEST_F(Probation, WhatAnOfflineDeviceReportsAtOnceIsOneIncident) {
  update();
  crash();
  conduct.is_observed = false;
  pass(1h);
  conduct.is_observed = true;
  conduct.crashes.push_back({.task = "a", .at = now + -2min});
  crash();
  EXPECT_FALSE(record.has_failure());
}

TEST_F(Probation, ADeviceWaitsForTheControlAndThroughAnOutage) {
  update();
  conduct.awaits_control = true;
  crash_for_a_minute();
  conduct.awaits_control = false;
  pass(1s);
  EXPECT_FALSE(record.has_failure()) << "only a new crash counts";

  conduct.awaits_its_end = true;
  for (int minute = 0; minute < 8; ++minute) crash("a", 1min);
  EXPECT_FALSE(record.has_failure());
  crash("a", 1min);
  EXPECT_TRUE(record.failure().late());
}

TEST_F(Probation, OneCrashIsForgivenAndLaterOnesDoNotCount) {
  update();
  crash();
  EXPECT_EQ(next_look(record, now), now + 72s);
  pass(72s);
  EXPECT_EQ(record.probation().doubt(), "");

  pass(10min);
  crash();
  crash();
  EXPECT_FALSE(record.has_failure());
  EXPECT_EQ(record.unsteady(), "exit 1");

  for (int look = 0; look < 4; ++look) pass(*next_look(record, now) - now);
  EXPECT_EQ(record.unsteady(), "") << "it has recovered";
}

TEST_F(Probation, ADeviceThatCrashedBeforeSaysNothingAgainstTheVersion) {
  crash();
  crash();
  update();
  crash();
  crash();
  EXPECT_FALSE(record.has_failure());
  EXPECT_EQ(record.probation().doubt(), "");
}

TEST_F(Probation, ItDoesNotEndUnobserved) {
  update();
  conduct.is_observed = false;
  pass(100h);
  conduct.is_observed = true;
  crash_for_a_minute();
  EXPECT_TRUE(record.failure().late());
}

TEST_F(Probation, ACheckMayFailUntilItsDeadline) {
  update();
  for (const Duration time : {59s, 60s}) {
    EXPECT_FALSE(record.has_failure());
    conduct.check = {.message = "it fails", .patience = 1min};
    pass(1s);
    pass(time);
    conduct.check.reset();
    pass(1s);
  }
  EXPECT_TRUE(record.failure().late());
}

TEST_F(Probation, ADeviceStepsBackToTheLastVersionThatPassed) {
  for (const uint64_t version : {2U, 3U, 4U}) update(version);
  for (const uint64_t former : {3U, 1U}) {
    crash_for_a_minute();
    EXPECT_EQ(record.good_version(), former);

    conduct.healthy_at = now;
    pass(1s);
  }
  EXPECT_FALSE(record.has_probation());
}

TEST_F(Probation, ADeviceGoesNoFurtherBackThanAVersionThatPassed) {
  update();
  pass(10min);
  update(3);
  for (int i = 0; i < 3; ++i) crash_for_a_minute();
  EXPECT_EQ(record.good_version(), 2U);
}

TEST_F(Probation, AJobCanHaveNone) {
  conduct.probation = {};
  update();
  EXPECT_FALSE(record.has_probation());
}

TEST_F(Probation, AStoredRecordOpens) {
  std::string text;
  std::ifstream("tests/data/device-record-2") >> text;
  ASSERT_TRUE(record.ParseFromString(unhex(text).value()));
  EXPECT_TRUE(record.failure().late());
  EXPECT_EQ(record.unsteady(), "u");
  EXPECT_EQ(record.passed_version(), 1U);
  EXPECT_EQ(record.probation().ShortDebugString(),
            R"(since: 1 until: 2 excused: true doubt: "d" last_crash: 5 crash_doubted_until: 6 check_due: 7)");
}

TEST(Crashes, OnlyAFaultThatTheRestartPolicyAnswersIsOne) {
  const auto count = [](const char* exit_code, const char* next, const char* reason) {
    schema::Allocation alloc;
    schema::TaskState& task = (*alloc.mutable_task_states())["t"];
    task.add_events()->set_type("Terminated");
    task.mutable_events(0)->mutable_details()->insert({{"exit_code", exit_code}, {"signal", "0"}});
    task.add_events()->set_type(next);
    (*task.mutable_events(1)->mutable_details())["restart_reason"] = reason;
    return crashes_of(alloc).size();
  };
  EXPECT_EQ(count("137", "Restarting", "Restart within policy"), 1U);
  EXPECT_EQ(count("1", "Not Restarting", "Policy allows no restarts"), 1U);
  EXPECT_EQ(count("0", "Restarting", "Restart within policy"), 0U);
  EXPECT_EQ(count("143", "Restarting", ""), 0U);
  EXPECT_EQ(count("143", "Killed", ""), 0U);
}

}  // namespace steppe::fleets::probation_test
