#include "agent/telemetry/exposition.h"

#include <gtest/gtest.h>

#include "agent/schema/stats.pb.h"

namespace steppe::telemetry {
namespace {

TEST(Exposition, LabelsCannotBreakOutOfTheirLine) {
  Report report;
  report.gauge("a.b", make_labels({{"job", "x\"} 1\n\\"}, {"1-key", "v"}, {"job", "again"}}), 1.5);
  EXPECT_EQ(prometheus_text({&report}, {}), "# TYPE a_b gauge\na_b{job=\"x\\\"} 1\\n\\\\\",_1_key=\"v\"} 1.5\n");
  StatsdEncoder plain(StatsdEncoder::Dialect::kPlain, {});
  EXPECT_EQ(plain.encode({&report}, {}), std::vector<std::string>{"a.b.x\"}_1_\\.v:1.5|g\n"});
}

TEST(Exposition, TheLongestPrefixDecides) {
  const NameFilter filter{{"+nomad.client", "-nomad.client.host", "-nomad.raft", "+nomad.raft"}, false};
  EXPECT_TRUE(filter.passes("nomad.client.uptime"));
  EXPECT_FALSE(filter.passes("nomad.client.host.cpu.idle"));
  EXPECT_FALSE(filter.passes("nomad.raft.peers"));
  EXPECT_FALSE(filter.passes("steppe.nodes"));
}

TEST(Exposition, TheSummaryIsFilteredAndHasLabels) {
  Report report;
  report.gauge("kept", make_labels({{"job", "web"}}), 2);
  report.gauge("dropped", nullptr, 3);
  schema::MetricsSummary summary;
  summary.add_counters()->set_name("dropped.too");
  complete_summary({&report}, {{"-dropped"}, true}, summary);
  EXPECT_EQ(summary.counters_size(), 0);
  ASSERT_EQ(summary.gauges_size(), 1);
  EXPECT_EQ(summary.gauges(0).labels().at("job"), "web");
}

TEST(Exposition, StatsdGetsTheIncreaseOfACounter) {
  StatsdEncoder encoder(StatsdEncoder::Dialect::kDatadog, {"env:test"});
  const auto sent = [&](double total) {
    Report report;
    report.counter("restarts", make_labels({{"task", "t"}}), total);
    return encoder.encode({&report}, {});
  };
  EXPECT_EQ(sent(2), std::vector<std::string>{"restarts:2|c|#task:t,env:test\n"});
  EXPECT_TRUE(sent(2).empty());
  EXPECT_EQ(sent(5), std::vector<std::string>{"restarts:3|c|#task:t,env:test\n"});
}

TEST(Exposition, DatagramsEndWithALineAndFitAFrame) {
  Report report;
  for (int i = 0; i < 500; ++i) report.gauge("gauge", make_labels({{"n", std::to_string(i)}}), i);
  ptrdiff_t lines = 0;
  for (const std::string& datagram : StatsdEncoder(StatsdEncoder::Dialect::kPlain, {}).encode({&report}, {})) {
    EXPECT_LE(datagram.size(), 1400U);
    EXPECT_TRUE(datagram.ends_with('\n'));
    lines += std::ranges::count(datagram, '\n');
  }
  EXPECT_EQ(lines, 500);
}

}  // namespace
}  // namespace steppe::telemetry
