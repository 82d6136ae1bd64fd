#include "agent/compose/kept_sources.h"

#include <gtest/gtest.h>

#include <format>

namespace steppe::compose {
namespace {

std::string kept_text(const Items& kept, std::string_view job_file) {
  return kept_source(kept, job_file).value_or(PastedFile{.compose = "none"}).compose;
}

TEST(KeptSources, FindsTheSourceOfAnEarlierJobFile) {
  const Items kept = keep_source(keep_source({}, {"good", "A=1"}, "job 1\n"), {"bad", "A=2"}, "job 2\n");
  EXPECT_EQ(kept.at("Compose"), "bad");
  EXPECT_EQ(kept_text(kept, "# Made from a folder\njob 1\n"), "good");
  EXPECT_EQ(kept_text(kept, "job 3\n"), "none");
  EXPECT_EQ(keep_source(kept, {"bad", "A=2"}, "job 2\n"), kept);
}

TEST(KeptSources, KeepsTheDeployedSourceThroughManyRollbacks) {
  Items kept{{"Compose", "good"}, {"Env", ""}};
  EXPECT_EQ(kept_text(kept, "any"), "good");

  for (int attempt = 0; attempt < 10; ++attempt)
    kept = keep_source(kept, {"bad"}, std::format("job {}", attempt), "stable");
  EXPECT_EQ(kept_text(kept, "stable"), "good");
  EXPECT_EQ(kept_text(kept, "job 0"), "none");
}

TEST(KeptSources, DropsWhatDoesNotFit) {
  const std::string large(40'000, 'a');
  const Items kept = keep_source(keep_source({}, {large}, "job 1"), {large}, "job 2");
  EXPECT_EQ(kept_text(kept, "job 1"), "none");
  EXPECT_EQ(kept_text(kept, "job 2"), large);
  EXPECT_TRUE(keep_source(kept, {large + large}, "job 3").empty());
}

}  // namespace
}  // namespace steppe::compose
