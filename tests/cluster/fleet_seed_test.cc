#include "tests/cluster/fleet_seed.h"

#include <gtest/gtest.h>

namespace steppe::cluster::fleet_seed_test {

// `tests/sim/run fleet` runs more, with 100 devices.
TEST(FleetCluster, EachSoundDeviceEndsOnTheNewestGoodVersion) {
  const SeedReport report = run_fleet_seed({.seed = 1}, 30);
  ASSERT_EQ(report.violation, "") << report.story;
  EXPECT_GT(report.faults, 100U);
}

std::string first_broken_rule(Mutant mutant) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    const std::string violation = run_fleet_seed({.seed = seed, .mutant = mutant}, 10).violation;
    if (!violation.empty()) return violation.substr(0, violation.find(':'));
  }
  return "";
}

TEST(FleetCluster, EachRuleFindsItsPlantedFault) {
  EXPECT_EQ(first_broken_rule(Mutant::kNodeIgnoresLocks), "stopped under its lock");
  EXPECT_EQ(first_broken_rule(Mutant::kNodeDownloadsNothingAhead), "stopped too early");
  EXPECT_EQ(first_broken_rule(Mutant::kFailuresHoldNothingUp), "past the limit");
  EXPECT_EQ(first_broken_rule(Mutant::kBrokenDeviceCounts), "given up");
}

}  // namespace steppe::cluster::fleet_seed_test
