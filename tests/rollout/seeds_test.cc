#include <gtest/gtest.h>

#include <map>

#include "tests/rollout/seed_run.h"

namespace steppe::rollout_sim {
namespace {

constexpr size_t kFewMachines = 60;

TEST(RolloutSeeds, HoldAndEndInEveryWay) {
  std::map<std::string, int> ends;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const SeedResult result = run_seed({.seed = seed, .machines = seed % 100 == 0 ? 1000 : kFewMachines});
    ASSERT_EQ(result.violation, "") << "seed " << seed;
    ++ends[result.status];
  }
  for (const char* status : {"complete", "aborted", "reverted"}) EXPECT_GT(ends[status], 0) << status;
}

// Its leader dies in the step in which a failure turns the rollout back.
TEST(RolloutSeeds, NoNodeIsLetGoForWhatWasNotStored) { EXPECT_EQ(run_seed({.seed = 948}).violation, ""); }

TEST(RolloutSeeds, ReplayTheSame) {
  const SeedOptions options{.seed = 7, .machines = kFewMachines};
  EXPECT_EQ(run_seed(options).mark, run_seed(options).mark);
}

TEST(RolloutSeeds, FindEveryPlantedBug) {
  for (int bug = 1; bug < static_cast<int>(Bug::kCount); ++bug) {
    uint64_t seed = 1;
    while (seed <= 1000 &&
           run_seed({.seed = seed, .machines = kFewMachines, .bug = static_cast<Bug>(bug)}).violation.empty())
      ++seed;
    EXPECT_LE(seed, 1000U) << "bug " << bug;
  }
}

}  // namespace
}  // namespace steppe::rollout_sim
