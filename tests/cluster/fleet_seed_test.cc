#include "tests/cluster/fleet_seed.h"

#include <gtest/gtest.h>

namespace steppe::cluster::fleet_seed_test {

// `tests/sim/run fleet` runs more, with 100 devices.
TEST(FleetCluster, EachSoundDeviceEndsOnTheNewestGoodVersion) {
  const SeedReport report = run_fleet_seed({.seed = 1}, 30);
  ASSERT_EQ(report.violation, "") << report.story;
  EXPECT_GT(report.faults, 100U);
}

// The seed decides the shape of the job, and the kind of its fault.
TEST(FleetCluster, AProjectThatCrashesLateGoesBackAsAWhole) {
  const SeedReport report = run_fleet_seed({.seed = 3}, 30);
  ASSERT_EQ(report.violation, "") << report.story;
}

// A fault may break another rule first, depending on the seed.
bool breaks_fleet_rule(Mutant mutant, const std::string& rule) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    if (run_fleet_seed({.seed = seed, .mutant = mutant}, 10).violation.starts_with(rule + ":")) return true;
  }
  return false;
}

TEST(FleetCluster, EachRuleFindsItsPlantedFault) {
  EXPECT_TRUE(breaks_fleet_rule(Mutant::kNodeIgnoresLocks, "stopped under its lock"));
  EXPECT_TRUE(breaks_fleet_rule(Mutant::kNodeDownloadsNothingAhead, "stopped too early"));
  EXPECT_TRUE(breaks_fleet_rule(Mutant::kFailuresHoldNothingUp, "past the limit"));
  EXPECT_TRUE(breaks_fleet_rule(Mutant::kBrokenDeviceCounts, "given up"));
}

}  // namespace steppe::cluster::fleet_seed_test
