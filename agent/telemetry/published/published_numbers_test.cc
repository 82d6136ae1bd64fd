#include "agent/telemetry/published/published_numbers.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/telemetry/exposition.h"
#include "init/base/rng.h"

namespace steppe::telemetry {
namespace {

TEST(PublishedNumbers, TheFormatIsReadAndServedUnderAPrefix) {
  const auto numbers = parse_published_numbers(
      "# HELP shares Accepted.\n# TYPE shares counter\nshares 0812 1700000000000\r\n\n"
      "rate { job = \"a\\\"b\" , card=\"1\",pool=\"\", } +1.5e6\nidle NaN\nlimit +Inf");
  ASSERT_TRUE(numbers.ok()) << numbers.error().message();

  ReportWithNumbers report;
  for (const auto& number : *numbers) report.add(number, {{"job", "rig"}});
  schema::PublishedNumber forged;
  forged.set_name("x 1\nsteppe_conditions");
  report.add(forged, {});
  EXPECT_EQ(prometheus_text({&report}, {}),
            "# TYPE task_rate gauge\ntask_rate{job=\"rig\",card=\"1\",exported_job=\"a\\\"b\"} 1500000\n"
            "# TYPE task_shares counter\ntask_shares{job=\"rig\"} 812\n");
}

TEST(PublishedNumbers, AnErrorNamesTheLineAndQuotesNothing) {
  std::string many;
  for (size_t i = 0; i <= kMaxPublishedNumbers; ++i) many += std::format("n{} 1\n", i);
  const std::pair<std::string, const char*> cases[] = {
      {"a 1\ns3cret", "line 2: expected a name"},
      {"s3cret-1", "expected a name"},
      {"s3cret 12MH/s", "without a unit"},
      {"s3cret 12 MH/s", "only a timestamp"},
      {"a{s3cret=1} 1", "double quotes"},
      {"a{b=\"s3cret} 1", "closing quote"},
      {"a{__name__=\"s3cret\"} 1", "expected a label"},
      {"a{b=\"1\",b=\"2\"} 1", "twice"},
      {"a 1\na{b=\"\"} 2", "line 2: an earlier line"},
      {std::string(200, 'a') + " 1", "at most 120 bytes"},
      {many, "line 33: a task publishes at most 32"},
  };
  for (const auto& [text, expected] : cases) {
    const std::string error = parse_published_numbers(text).error().message();
    EXPECT_TRUE(error.contains(expected) && !error.contains("s3cret")) << error;
  }
}

TEST(PublishedNumbers, AnySeriesParsesToItself) {
  SeededRng rng(7);
  for (int round = 0; round < 2000; ++round) {
    schema::PublishedNumber number;
    number.set_name("a:b");
    for (uint64_t label = rng.below(4); label > 0; --label) {
      std::string& value = (*number.mutable_labels())[std::format("l{}", label)];
      for (uint64_t n = 1 + rng.below(8); n > 0; --n) value += "n\\\"\n{},= #"[rng.below(10)];
    }

    const auto parsed = parse_published_numbers(series_text(number) + " -2.5");
    ASSERT_TRUE(parsed.ok()) << series_text(number);
    EXPECT_EQ(series_text(parsed->at(0)), series_text(number));
    EXPECT_EQ(parsed->at(0).value(), -2.5);
  }
}

}  // namespace
}  // namespace steppe::telemetry
