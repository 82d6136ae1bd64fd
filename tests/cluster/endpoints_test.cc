#include "tests/cluster/endpoints.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>

#include "agent/state/store.h"
#include "init/base/text.h"
#include "tests/cluster/seed_run.h"

namespace steppe::cluster {
namespace {

// STEPPE_SIM_SEEDS: a hundredth of them here (3 without it).
TEST(ClusterEndpoints, NoneOutlivesItsAllocation) {
  const char* asked = std::getenv("STEPPE_SIM_SEEDS");
  const uint64_t seeds = std::max<uint64_t>(parse_uint(asked == nullptr ? "" : asked).value_or(0) / 100, 3);
  uint64_t endpoints = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const SeedReport report = run_seed({.seed = seed, .services = true});
    ASSERT_EQ(report.violation, "") << "seed " << seed << "\n" << report.story;
    endpoints += report.endpoints;
  }
  std::cout << seeds << " seeds, " << endpoints << " listed endpoints judged\n";
  EXPECT_GT(endpoints, seeds * 100);
}

TEST(ClusterEndpoints, APlantedOneIsFound) {
  SeededRng rng(1);
  schema::CatalogWatchReply listed;
  schema::ServiceSet& set = *listed.add_sets();
  set.set_id(AllocId::random(rng).text());
  set.add_services()->set_name("web");
  state::Store store;
  EXPECT_TRUE(find_stale_endpoint(store.snapshot(), listed).contains("outlives its allocation"));
}

}  // namespace
}  // namespace steppe::cluster
