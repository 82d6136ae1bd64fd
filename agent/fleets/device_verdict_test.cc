#include "agent/fleets/device_verdict.h"

#include <gtest/gtest.h>

namespace steppe::fleets::device_verdict_test {

using namespace std::chrono_literals;
using Failure = schema::DeviceFailure;

// Version 2 is wanted.
class DeviceVerdict : public testing::Test {
 protected:
  void look(DeviceSight sight) {
    sight.wanted = 2;
    sight.target = record.failure().version() == 2 ? record.good_version() : 2;
    record = judge_device(record, sight, now);
  }
  void works(uint64_t version) { look({.working = version}); }
  void fails(uint64_t version, Failure::Kind kind = Failure::UNHEALTHY) {
    look({.setbacks = {{.version = version, .kind = kind, .message = "exit 1", .alloc_index = ++index}}});
  }

  schema::DeviceRecord record;
  WallTime now{1};
  uint64_t index = 0;
};

TEST_F(DeviceVerdict, AFailureCountsOnceTheFormerVersionWorksAgain) {
  works(1);
  fails(2);
  EXPECT_EQ(record.failure().blame(), Failure::UNDECIDED);

  works(1);
  EXPECT_EQ(record.failure().blame(), Failure::VERSION);
  now = now + 1000h;
  works(1);
  EXPECT_EQ(record.failure().version(), 2U);
}

TEST_F(DeviceVerdict, AFailureDuringAnOutageIsTriedAgain) {
  works(1);
  fails(2);
  look({.working = 1, .is_outage = true});
  EXPECT_EQ(record.failure().blame(), Failure::DEVICE);

  now = now + 10min;
  works(1);
  EXPECT_FALSE(record.has_failure());
}

TEST_F(DeviceVerdict, AControlCountsOnlyIfAnotherDeviceFailsAfterIt) {
  for (const bool is_confirmed : {false, true}) {
    record.Clear();
    works(1);
    fails(2);
    record.mutable_failure()->set_is_control(true);
    look({.working = 1, .others_doubt = true});
    EXPECT_EQ(record.failure().blame(), Failure::UNDECIDED);

    look({.working = 1, .others_confirm = is_confirmed});
    EXPECT_EQ(record.has_failure(), is_confirmed);
    EXPECT_EQ(record.failure().blame() == Failure::VERSION, is_confirmed);
  }
}

TEST_F(DeviceVerdict, ADeviceOnWhichBothFailIsToBlameAndTriesAgainWhenRepaired) {
  works(1);
  fails(2);
  fails(1);
  EXPECT_EQ(record.failure().blame(), Failure::DEVICE);
  EXPECT_EQ(record.broken(), "exit 1");

  works(1);
  EXPECT_FALSE(record.has_failure());
  works(2);
  EXPECT_EQ(record.good_version(), 2U);
  EXPECT_EQ(record.earlier_version(), 1U);
}

TEST_F(DeviceVerdict, ADeviceThatFailedBeforeSaysNothingAgainstTheVersion) {
  works(1);
  fails(1);
  fails(2);
  EXPECT_EQ(record.failure().version(), 2U);
  EXPECT_EQ(record.failure().blame(), Failure::DEVICE);
}

TEST_F(DeviceVerdict, ANewDeviceHasNoWayBack) {
  fails(2);
  EXPECT_FALSE(record.has_failure());
  EXPECT_EQ(record.broken(), "exit 1");
}

TEST_F(DeviceVerdict, WantOfRoomIsTriedAgainAfterPausesThatDouble) {
  works(1);
  for (const Duration pause : {Duration(10min), Duration(20min)}) {
    fails(2, Failure::NO_ROOM);
    EXPECT_EQ(record.failure().blame(), Failure::DEVICE);

    now = now + (pause - 1s);
    works(1);
    EXPECT_TRUE(record.has_failure());
    now = now + 1s;
    works(1);
    EXPECT_FALSE(record.has_failure());
  }
}

TEST_F(DeviceVerdict, ADeviceThatCannotGoBackHoldsNothingUp) {
  works(1);
  fails(2);
  look({.can_go_back = false});
  EXPECT_EQ(record.failure().blame(), Failure::DEVICE);
}

}  // namespace steppe::fleets::device_verdict_test
