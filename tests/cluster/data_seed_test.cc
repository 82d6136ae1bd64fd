#include "tests/cluster/data_seed.h"

#include <gtest/gtest.h>

#include <iostream>

namespace steppe::cluster {
namespace {

constexpr uint64_t kSeeds[] = {
    1,    2, 3, 4, 5, 6,
    130,  // An allocation is placed at a home without files, just before a failover ends.
    667,  // A copy is due while a drain has moved half of a set.
    754,  // A restored allocation waits at the unfinished copy of a move that the servers have forgotten.
    1066,  // A node's report overtakes an earlier one.
    1510,  // After a restore, an allocation is placed at a volume that has moved.
    1666,  // A failover undoes a restore that has been backed up.
    1834,  // One half of a set has stopped, and the other runs on another node.
};

// `tests/sim/run data` runs more.
TEST(DataCluster, RecordsOutliveEverything) {
  for (const uint64_t seed : kSeeds) {
    const SeedReport report = run_data_seed({.seed = seed});
    ASSERT_EQ(report.violation, "") << "seed " << seed << "\n" << report.story;
    EXPECT_GT(report.answered, 100U);
  }
}

// A fault may break another rule first, depending on the seed. `first` shortens the search for one that few seeds find.
bool breaks_rule(Mutant mutant, const std::string& rule, uint64_t first = 1) {
  for (uint64_t seed = first; seed < first + 40; ++seed) {
    if (!run_data_seed({.seed = seed, .mutant = mutant}).violation.starts_with(rule + ":")) continue;

    std::cout << rule << ": found by seed " << seed << std::endl;
    return true;
  }
  return false;
}

TEST(DataCluster, EachRuleFindsItsPlantedFault) {
  EXPECT_TRUE(breaks_rule(Mutant::kEndedTaskStillWrites, "two writers"));
  EXPECT_TRUE(breaks_rule(Mutant::kVolumeIsDeletedWithItsTask, "lost"));
  EXPECT_TRUE(breaks_rule(Mutant::kHomesAreNotStored, "stale start"));
  EXPECT_TRUE(breaks_rule(Mutant::kLeaseIsNotEnforced, "two leases", 74));
  EXPECT_TRUE(breaks_rule(Mutant::kTaskWritesToItsMoment, "torn copy"));
  EXPECT_TRUE(breaks_rule(Mutant::kBackupMissesChanges, "understated loss"));
  EXPECT_TRUE(breaks_rule(Mutant::kRestoreBlanksAVolume, "partial start"));
  EXPECT_TRUE(breaks_rule(Mutant::kEndOfPredecessorWakesNobody, "stuck"));
}

}  // namespace
}  // namespace steppe::cluster
