#include "agent/telemetry/logging/repeated_warnings.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace steppe::agent {
namespace {

class KeptLines final : public log::Sink {
 public:
  void write(const log::Record& record) override {
    std::string line(record.message);
    for (const log::Field& field : record.fields) line += " " + field.key + "=" + field.value;
    lines.push_back(std::move(line));
  }
  std::vector<std::string> lines;
};

constexpr WallTime at_second(int64_t second) { return {second * 1'000'000'000}; }

TEST(RepeatedWarnings, AreLoggedOnceAndCounted) {
  const auto kept = std::make_shared<KeptLines>();
  const auto sink = count_repeated_warnings(kept);
  for (int i = 0; i < 1000; ++i) sink->write({at_second(1), log::Level::kWarn, "full", {}, {{"disk", "a"}}});
  for (int i = 0; i < 2; ++i) sink->write({at_second(2), log::Level::kInfo, "tick", {}, {}});
  sink->write({at_second(11), log::Level::kWarn, "full", {}, {{"disk", "a"}}});
  EXPECT_EQ(kept->lines, (std::vector<std::string>{"full disk=a", "tick", "tick", "full repeated=999", "full disk=a"}));
}

TEST(RepeatedWarnings, OfManyNodesShowTheFirstFew) {
  const auto kept = std::make_shared<KeptLines>();
  auto sink = count_repeated_warnings(kept);
  for (int i = 0; i < 10'000; ++i) sink->write({at_second(1), log::Level::kWarn, "no token", {}, {{"node", i}}});
  sink.reset();
  ASSERT_EQ(kept->lines.size(), 51U);
  EXPECT_EQ(kept->lines[49], "no token node=49");
  EXPECT_EQ(kept->lines[50], "no token repeated=9950");
}

}  // namespace
}  // namespace steppe::agent
