#include "tests/cluster/data_seed.h"

#include <gtest/gtest.h>

namespace steppe::cluster {
namespace {

// `tests/sim/run data` runs more.
TEST(DataCluster, RecordsOutliveEverything) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    const SeedReport report = run_data_seed({.seed = seed});
    ASSERT_EQ(report.violation, "") << "seed " << seed << "\n" << report.story;
    EXPECT_GT(report.answered, 100U);
  }
}

std::string first_broken_rule(Mutant mutant) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    const std::string violation = run_data_seed({.seed = seed, .mutant = mutant}).violation;
    if (!violation.empty()) return violation.substr(0, violation.find(':'));
  }
  return "";
}

TEST(DataCluster, EachRuleFindsItsPlantedFault) {
  EXPECT_EQ(first_broken_rule(Mutant::kEndedTaskStillWrites), "two writers");
  EXPECT_EQ(first_broken_rule(Mutant::kVolumeIsDeletedWithItsTask), "lost");
  EXPECT_EQ(first_broken_rule(Mutant::kHomesAreNotStored), "stale start");
  EXPECT_EQ(first_broken_rule(Mutant::kLeaseIsNotEnforced), "two leases");
  EXPECT_EQ(first_broken_rule(Mutant::kTaskWritesToItsMoment), "torn copy");
  EXPECT_EQ(first_broken_rule(Mutant::kEndOfPredecessorWakesNobody), "stuck");
}

}  // namespace
}  // namespace steppe::cluster
