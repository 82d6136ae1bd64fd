#include "agent/os/rollout/spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

Result<schema::RolloutSpec> completed(const std::string& fields) {
  schema::RolloutSpec spec;
  STEPPE_TRY_VOID(schema::read_json(R"({"Image": "2")" + fields + "}", &spec));
  STEPPE_TRY_VOID(complete_spec(spec));
  return spec;
}

TEST(RolloutSpec, RefusesWhatCannotBeMeant) {
  const std::pair<const char*, const char*> wrong[] = {
      {R"(, "Image": "")", "image: is missing"},
      {R"(, "MaxUnavailable": "0")", "max_unavailable"},
      {R"(, "MaxUnavailable": "101%")", "max_unavailable"},
      {R"(, "MaxUnavailablePerRack": "two")", "max_unavailable_per_rack"},
      {R"(, "Waves": ["%"])", "waves"},
      {R"(, "Canaries": -1)", "canaries"},
      {R"(, "Soak": "-1s")", "soak"},
      {R"(, "DrainDeadline": 9223372036854775807)", "drain_deadline"},
      {R"(, "Bandwidth": 10)", "bandwidth"},
      {R"(, "Window": "0 2 * * *")", "goes with window_duration"},
      {R"(, "Window": "at night", "WindowDuration": "1h")", "window"},
      {R"(, "Window": "0 2 * * *", "WindowDuration": "1h", "TimeZone": "Mars/Base")", "time_zone"}};
  for (const auto& [fields, said] : wrong) {
    const auto spec = completed(fields);
    ASSERT_FALSE(spec.ok()) << fields;
    EXPECT_THAT(spec.error().message(), testing::HasSubstr(said));
  }
}

TEST(RolloutSpec, KeepsAZeroThatWasSaid) {
  EXPECT_EQ(completed("")->canaries(), 1);
  EXPECT_EQ(completed(R"(, "Canaries": 0)")->canaries(), 0);
  EXPECT_EQ(completed(R"(, "Soak": 0)")->soak(), 0);
}

TEST(RolloutSpec, PercentagesRoundDownToOneAtLeast) {
  EXPECT_EQ(amount_of("10%", 29), 2);
  EXPECT_EQ(amount_of("10%", 5), 1);
  EXPECT_EQ(amount_of("7", 5), 7);
}

TEST(RolloutSpec, AWindowIsOpenFromItsTimeForItsDuration) {
  const auto spec = completed(R"(, "Window": "0 23 * * SAT", "WindowDuration": "3h")");
  ASSERT_TRUE(spec.ok()) << spec.error().message();
  const std::pair<const char*, bool> times[] = {{"2026-11-21T22:59:59Z", false},
                                                {"2026-11-21T23:00:00Z", true},
                                                {"2026-11-22T01:59:59Z", true},
                                                {"2026-11-22T02:00:00Z", false},
                                                {"2026-11-22T23:30:00Z", false}};
  for (const auto& [time, open] : times) EXPECT_EQ(window_is_open(*spec, *parse_rfc3339(time)), open) << time;
}

}  // namespace
}  // namespace steppe::rollout
