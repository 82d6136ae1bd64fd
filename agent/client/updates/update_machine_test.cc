#include "agent/client/updates/update_machine.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::client::update_machine_test {

using State = UpdateMachine::State;

UpdateMachine ready_for(uint64_t version) {
  UpdateMachine machine;
  machine.want({.version = version, .turn = 1});
  machine.downloaded();
  machine.lock_taken();
  return machine;
}

TEST(UpdateMachine, ANodeThatGaveItsLockBackNeedsItAgainButNoDownload) {
  UpdateMachine machine = ready_for(2);
  EXPECT_FALSE(machine.want({.version = 2, .turn = 1}));
  machine.hold_over();
  EXPECT_FALSE(machine.keeps_lock());

  EXPECT_TRUE(machine.want({.version = 2, .turn = 2}));
  EXPECT_EQ(machine.state(), State::kAwaitingLock);
}

TEST(UpdateMachine, AStopForAnotherVersionOrGroupWaitsForItsFiles) {
  for (const UpdateWish wish :
       {UpdateWish{.version = 3, .stop = true}, {.version = 2, .other_groups = 1, .stop = true}}) {
    UpdateMachine machine = ready_for(2);
    machine.want(wish);
    EXPECT_EQ(machine.state(), State::kDownloading);
    EXPECT_FALSE(machine.keeps_lock());
  }
}

TEST(UpdateMachine, AFailedDownloadIsTriedAgainOnlyInANewTurn) {
  UpdateMachine machine;
  machine.want({.version = 2, .turn = 1});
  machine.download_failed();
  EXPECT_FALSE(machine.want({.version = 2, .turn = 1}));
  EXPECT_TRUE(machine.want({.version = 2, .turn = 2}));
  EXPECT_EQ(machine.state(), State::kDownloading);
}

TEST(UpdateMachine, NoOrderOfEventsStopsWithoutTheFiles) {
  int stops = 0;
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    SeededRng rng(seed);
    UpdateMachine machine;
    std::optional<uint64_t> on_disk;
    for (int step = 0; step < 40 && machine.state() != State::kStopping; ++step) {
      if (rng.chance(1, 3)) {
        const auto version = rng.chance(1, 4) ? std::nullopt : std::optional(rng.below(3));
        machine.want({.version = version, .turn = rng.below(2), .stop = rng.chance(1, 4)});
      } else if (machine.state() == State::kDownloading && rng.chance(1, 3)) {
        machine.download_failed();
      } else if (machine.state() == State::kDownloading) {
        on_disk = machine.wish().version;
        machine.downloaded();
      } else if (machine.state() == State::kAwaitingLock) {
        machine.lock_taken();
      } else if (machine.state() == State::kReady) {
        machine.hold_over();
      }
    }
    if (machine.state() != State::kStopping) continue;

    ++stops;
    ASSERT_TRUE(machine.wish().stop && (!machine.wish().version || machine.wish().version == on_disk)) << seed;
  }
  EXPECT_GT(stops, 100);
}

}  // namespace steppe::client::update_machine_test
