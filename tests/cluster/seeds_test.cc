#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <set>
#include <vector>

#include "init/base/text.h"
#include "tests/cluster/seed_run.h"

namespace steppe::cluster {
namespace {

uint64_t number_from(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : parse_uint(text).value_or(otherwise);
}

// STEPPE_SIM_SEEDS: a hundredth of them here (5 without it). More: tests/sim/run.
TEST(ClusterSeeds, Hold) {
  const uint64_t seeds = std::max<uint64_t>(number_from("STEPPE_SIM_SEEDS", 500) / 100, 5);
  SeedReport total;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const SeedReport report = run_seed({.seed = seed});
    ASSERT_EQ(report.violation, "") << "seed " << seed << "; replay: tests/sim/run --trace " << seed << "\n"
                                    << report.story;
    total.answered += report.answered;
    total.faults += report.faults;
    total.tasks += report.tasks;
  }
  std::cout << seeds << " seeds, " << total.answered << " answers, " << total.faults << " faults, " << total.tasks
            << " tasks\n";
  // The storm did happen, and the cluster worked in it.
  EXPECT_GT(total.answered, seeds * 30);
  EXPECT_GT(total.faults, seeds * 5);
  EXPECT_GT(total.tasks, seeds * 5);
}

TEST(ClusterSeeds, ASeedReplaysToTheSameTrace) {
  std::set<uint64_t> traces;
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const SeedReport first = run_seed({.seed = seed});
    // Other memory the second time: no order may come from where things lie.
    std::vector<std::unique_ptr<char[]>> holes;
    holes.reserve(20'000);
    for (size_t i = 0; i < 20'000; ++i) holes.push_back(std::make_unique<char[]>(16 + i * 7 % 900));
    for (size_t i = 0; i < holes.size(); i += 1 + i % 3) holes[i].reset();
    const SeedReport second = run_seed({.seed = seed});
    EXPECT_EQ(first.trace, second.trace) << "seed " << seed;
    traces.insert(first.trace);
  }
  EXPECT_EQ(traces.size(), 3u);
}

}  // namespace
}  // namespace steppe::cluster
