#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/telemetry/registry.h"

namespace steppe::telemetry {

using LabelPairs = std::vector<std::pair<std::string, std::string>>;

// The labels of a series. The series of one task or node share them, so they are escaped once.
struct LabelSet {
  LabelPairs pairs;
  std::string prometheus;  // {a="1",b="2"}
};
using Labels = std::shared_ptr<const LabelSet>;  // null: none

// Characters that Prometheus does not allow in a label's name become '_'. Of two equal names the first stays.
Labels make_labels(LabelPairs pairs);

// The values of some metrics at one moment. Names and help texts are not copied: pass literals.
class Report {
 public:
  struct Point {
    Labels labels;
    double value = 0;
  };
  struct Family {
    Kind kind = Kind::kGauge;
    std::string_view help;
    std::vector<Point> points;  // of a summary: its quantiles
    double sum = 0;             // of a summary
    uint64_t count = 0;
  };

  void gauge(std::string_view name, Labels labels, double value);
  // `total` counts from the start of whatever the labels name.
  void counter(std::string_view name, Labels labels, double total);
  // The quantiles are those of `recent`, and NaN when that is empty.
  void summary(std::string_view name, std::vector<double> recent, double sum, uint64_t count);
  void describe(std::string_view name, std::string_view help);

  const std::map<std::string_view, Family>& families() const { return families_; }

 private:
  std::map<std::string_view, Family> families_;
};

}  // namespace steppe::telemetry
