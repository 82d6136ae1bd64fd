#pragma once

#include <array>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "agent/schema/readings.pb.h"
#include "init/base/clock.h"

namespace steppe::client {

inline constexpr Duration kWeekStep = std::chrono::minutes(10);
inline constexpr size_t kStepsPerHour = 6;

int64_t unix_hour_of(WallTime time);

// Names a series, as WeekSeries does.
struct SeriesKey {
  schema::WeekSeries::Kind kind = schema::WeekSeries::CPU;
  std::string name = {}, space = {}, alloc_name = {}, task = {};

  bool is_task_usage() const { return !task.empty() && kind != schema::WeekSeries::PUBLISHED; }
  friend auto operator<=>(const SeriesKey&, const SeriesKey&) = default;
};

// Gathers the samples of one hour. A step's value is their mean, or the highest for a temperature. Pure.
class GatheredHour {
 public:
  // `from` may have values already, of an agent that ran earlier in this hour.
  explicit GatheredHour(const schema::WeekHour& from);

  // Ignores a new series for which the hour's slot has no room. The tasks' CPU and memory get a quarter of it at most.
  void add(const SeriesKey& key, WallTime at, double value);

  uint64_t sequence() const { return sequence_; }
  int64_t unix_hour() const { return unix_hour_; }
  schema::WeekHour encode() const;

 private:
  struct Step {
    float value = 0;
    uint32_t samples = 0;
  };
  void add_at(const SeriesKey& key, size_t step, double value);

  uint64_t sequence_;
  int64_t unix_hour_;
  std::map<SeriesKey, std::array<Step, kStepsPerHour>> series_;
  size_t bytes_ = 0, task_usage_bytes_ = 0;  // as encoded, at most
};

// Joins hours into the series of a span of time that ends now. Pure.
class WeekView {
 public:
  using Filter = std::function<bool(const SeriesKey&)>;
  static constexpr size_t kMaxSeries = 256;

  WeekView(WallTime now, int64_t hours, Filter wanted);

  // Where two hours have a value for one step, the one that is added later wins.
  void add(const schema::WeekHour& hour);

  void remove_unless(const Filter& shown);

  // {"Start": Unix seconds, "Step": seconds, "Series": [{"Kind", "Name", "Namespace", "AllocName", "Task", "Values"}]}.
  // A value is null where the node has none.
  std::string json() const;

 private:
  int64_t first_step_;
  size_t steps_;
  Filter wanted_;
  std::map<SeriesKey, std::vector<float>> series_;
};

}  // namespace steppe::client
