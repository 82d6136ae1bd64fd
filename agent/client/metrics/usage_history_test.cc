#include "agent/client/metrics/usage_history.h"

#include <gtest/gtest.h>

namespace steppe::client {
namespace {

WallTime second(int64_t s) { return {s * 1'000'000'000}; }

std::string json_of(const UsageHistory& history) {
  std::string text;
  json::Writer writer(&text);
  history.write(writer);
  return text;
}

TEST(UsageHistory, KeepsOnePointAStep) {
  UsageHistory history;
  for (int s = 100; s <= 106; ++s) history.add(second(s), s + 0.6, 7);
  EXPECT_EQ(json_of(history), R"({"Time":[100,105],"CPU":[101,106],"Memory":[7,7]})");
}

TEST(UsageHistory, DropsTheOldestPoints) {
  UsageHistory history;
  for (int s = 0; s < 1000; s += 5) history.add(second(s), 0, 0);
  EXPECT_TRUE(json_of(history).starts_with(R"({"Time":[400,405,)"));
}

TEST(UsageHistory, StartsAgainWhenTheClockIsSetBack) {
  UsageHistory history;
  history.add(second(100), 1, 1);
  history.add(second(50), 2, 2);
  EXPECT_EQ(json_of(history), R"({"Time":[50],"CPU":[2],"Memory":[2]})");
}

}  // namespace
}  // namespace steppe::client
