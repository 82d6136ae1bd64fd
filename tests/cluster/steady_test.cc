#include "tests/cluster/steady.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace steppe::cluster {
namespace {

// More: tests/sim/run.
TEST(SteadyCluster, NoFaultDisturbsWhatRuns) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const SeedReport report = run_steady_seed({.seed = seed});
    ASSERT_EQ(report.violation, "") << "seed " << seed << "\n" << report.story;
    EXPECT_GT(report.faults, 5U);
  }
}

std::string first_violation(Mutant mutant) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    const SeedReport report = run_steady_seed({.seed = seed, .mutant = mutant});
    if (!report.violation.empty()) return report.violation;
  }
  return "";
}

TEST(SteadyCluster, PlantedFaultsAreFound) {
  // A withdrawal that falls between two looks shows as the restart that its template causes.
  EXPECT_THAT(first_violation(Mutant::kRegisteringWithdrawsServices),
              testing::MatchesRegex("on .*(instance|template).*|a task has restarted without a cause"));
  EXPECT_THAT(first_violation(Mutant::kWholeCopyLacksIntentions), testing::MatchesRegex("on .*a sidecar denies.*"));
}

}  // namespace
}  // namespace steppe::cluster
