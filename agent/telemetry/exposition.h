#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/telemetry/report.h"

// The forms in which metrics leave the agent. No two reports of one call may have a metric of the same name.
namespace steppe::telemetry {

using Reports = std::vector<const Report*>;

// `prefix_filter` and `filter_default`. A rule is "+PREFIX" or "-PREFIX"; the longest match decides, and "-" wins ties.
struct NameFilter {
  std::vector<std::string> rules;
  bool otherwise = true;
  bool only_nomads = false;  // No rule lets another name pass than those that begin with "nomad.".
  bool passes(std::string_view name) const;
};

// The text exposition format 0.0.4.
std::string prometheus_text(const Reports& reports, const NameFilter& filter);

// Adds the reports' gauges and totals to /v1/metrics as gauges, and removes from it what the filter does not pass.
void complete_summary(const Reports& reports, const NameFilter& filter, schema::MetricsSummary& summary);

// Turns successive reports into statsd datagrams. Counters are sent as their increase, quantiles as gauges.
class StatsdEncoder {
 public:
  enum class Dialect : uint8_t {
    kPlain,  // label values are appended to the name
    kDatadog,  // labels are tags, followed by `tags`
  };
  StatsdEncoder(Dialect dialect, std::vector<std::string> tags) : dialect_(dialect), tags_(std::move(tags)) {}

  // Each datagram fits into an Ethernet frame, unless a single line is longer.
  std::vector<std::string> encode(const Reports& reports, const NameFilter& filter);

 private:
  std::string line(std::string_view name, const Labels& labels, double value, char type) const;

  Dialect dialect_;
  std::vector<std::string> tags_;
  std::map<std::string, double> totals_;  // of the counters in the last call
};

}  // namespace steppe::telemetry
