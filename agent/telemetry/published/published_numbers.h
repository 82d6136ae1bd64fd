#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/readings.pb.h"
#include "agent/telemetry/report.h"
#include "init/base/result.h"

namespace steppe::telemetry {

inline constexpr size_t kMaxPublishedNumbers = 32, kMaxPublishedSeriesBytes = 120;
using PublishedNumbers = std::vector<schema::PublishedNumber>;

// Reads Prometheus' text exposition format 0.0.4. It ignores timestamps, and samples that are NaN or infinite. An error
// names the line and quotes nothing, because the file lies among a task's secrets.
Result<PublishedNumbers> parse_published_numbers(std::string_view text);

// name{a="1",b="2"}, with the labels in order.
std::string series_text(const schema::PublishedNumber& number);

// A report that can hold published numbers.
class ReportWithNumbers : public Report {
 public:
  // Its name gets the prefix "task_", so that it cannot pass for a metric of the agent. Its labels follow those of its
  // task, and get the prefix "exported_" where they would collide. A number with an invalid name is left out.
  void add(const schema::PublishedNumber& number, LabelPairs of_task);

 private:
  std::set<std::string> names_;
};

}  // namespace steppe::telemetry
