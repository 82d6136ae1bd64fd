#include "agent/client/metric_history/week.h"

#include <algorithm>
#include <cmath>
#include <format>
#include <limits>

#include "agent/client/metric_history/week_file.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::client {
namespace {

constexpr size_t kSeriesOverheadBytes = 48;  // its six values, and protobuf's tags and lengths
constexpr size_t kHourRoomBytes = kWeekSlotBytes - kWeekSlotHeadBytes - 32;
constexpr float kNoValue = std::numeric_limits<float>::quiet_NaN();

SeriesKey key_of(const schema::WeekSeries& series) {
  return {series.kind(), series.name(), series.space(), series.alloc_name(), series.task()};
}

void write_series(const SeriesKey& key, const std::vector<float>& values, json::Writer& out) {
  const auto field = [&out](std::string_view name, std::string_view text) {
    out.key(name);
    out.text(text);
  };
  out.begin_object();
  field("Kind", lower(schema::WeekSeries::Kind_Name(key.kind)));
  field("Name", key.name);
  field("Namespace", key.space);
  field("AllocName", key.alloc_name);
  field("Task", key.task);

  out.key("Values");
  out.begin_array();
  for (const float value : values) out.raw(std::isfinite(value) ? std::format("{:.5g}", value) : "null");
  out.end_array();
  out.end_object();
}

}  // namespace

int64_t unix_hour_of(WallTime time) { return Duration(time.unix_ns) / std::chrono::hours(1); }

GatheredHour::GatheredHour(const schema::WeekHour& from) : sequence_(from.sequence()), unix_hour_(from.unix_hour()) {
  for (const schema::WeekSeries& series : from.series()) {
    for (int step = 0; step < std::min<int>(series.values_size(), kStepsPerHour); ++step)
      add_at(key_of(series), static_cast<size_t>(step), series.values(step));
  }
}

void GatheredHour::add(const SeriesKey& key, WallTime at, double value) {
  add_at(key, static_cast<size_t>(Duration(at.unix_ns) / kWeekStep) % kStepsPerHour, value);
}

void GatheredHour::add_at(const SeriesKey& key, size_t step, double value) {
  if (std::isnan(value) || std::abs(value) > std::numeric_limits<float>::max()) return;

  if (!series_.contains(key)) {
    const size_t bytes =
        kSeriesOverheadBytes + key.name.size() + key.space.size() + key.alloc_name.size() + key.task.size();
    if (bytes_ + bytes > kHourRoomBytes) return;
    if (key.is_task_usage() && task_usage_bytes_ + bytes > kHourRoomBytes / 4) return;

    bytes_ += bytes;
    if (key.is_task_usage()) task_usage_bytes_ += bytes;
  }

  Step& kept = series_[key].at(step);
  const double before = kept.samples == 0 ? value : kept.value;
  ++kept.samples;
  const bool keeps_highest = key.kind == schema::WeekSeries::CELSIUS;
  kept.value = static_cast<float>(keeps_highest ? std::max(before, value) : before + (value - before) / kept.samples);
}

schema::WeekHour GatheredHour::encode() const {
  schema::WeekHour hour;
  hour.set_sequence(sequence_);
  hour.set_unix_hour(unix_hour_);

  for (const auto& [key, steps] : series_) {
    schema::WeekSeries& series = *hour.add_series();
    series.set_kind(key.kind);
    series.set_name(key.name);
    series.set_space(key.space);
    series.set_alloc_name(key.alloc_name);
    series.set_task(key.task);
    for (const Step& step : steps) series.add_values(step.samples == 0 ? kNoValue : step.value);
  }
  return hour;
}

WeekView::WeekView(WallTime now, int64_t hours, Filter wanted)
    : first_step_(Duration(now.unix_ns) / kWeekStep - hours * int64_t{kStepsPerHour}),
      steps_(static_cast<size_t>(hours) * kStepsPerHour + 1),
      wanted_(std::move(wanted)) {}

void WeekView::add(const schema::WeekHour& hour) {
  const int64_t first_hour = first_step_ / int64_t{kStepsPerHour};
  if (hour.unix_hour() < first_hour || hour.unix_hour() > first_hour + int64_t{kWeekHours}) return;

  const int64_t begin = hour.unix_hour() * int64_t{kStepsPerHour} - first_step_;
  for (const schema::WeekSeries& series : hour.series()) {
    const SeriesKey key = key_of(series);
    if (!wanted_(key) || (series_.size() == kMaxSeries && !series_.contains(key))) continue;

    for (int step = 0; step < series.values_size(); ++step) {
      const auto at = static_cast<size_t>(begin + step);  // one before the span wraps around, and is left out too
      if (at >= steps_ || std::isnan(series.values(step))) continue;
      series_.try_emplace(key, steps_, kNoValue).first->second[at] = series.values(step);
    }
  }
}

void WeekView::remove_unless(const Filter& shown) {
  std::erase_if(series_, [&](const auto& entry) { return !shown(entry.first); });
}

std::string WeekView::json() const {
  std::string text;
  json::Writer out(&text);
  out.begin_object();
  out.key("Start");
  out.integer(first_step_ * (kWeekStep / std::chrono::seconds(1)));
  out.key("Step");
  out.integer(kWeekStep / std::chrono::seconds(1));

  out.key("Series");
  out.begin_array();
  for (const auto& [key, values] : series_) write_series(key, values, out);
  out.end_array();
  out.end_object();
  return text;
}

}  // namespace steppe::client
