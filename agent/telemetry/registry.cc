#include "agent/telemetry/registry.h"

#include <algorithm>
#include <cmath>

#include "agent/schema/stats.pb.h"
#include "agent/telemetry/report.h"
#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::telemetry {
namespace {

constexpr Duration kInterval = std::chrono::seconds(10);
constexpr size_t kQuantileSamples = 512;
constexpr int64_t kQuantileIntervals = 6;

constexpr MetricRow kRows[] = {
#define STEPPE_TELEMETRY_ROW(e, kind, name, help) {Metric::k##e, Kind::kind, name, help},
    STEPPE_TELEMETRY_METRICS(STEPPE_TELEMETRY_ROW)
#undef STEPPE_TELEMETRY_ROW
};

// "2026-11-21 11:16:00 +0000 UTC": the interval's start as Go prints a time.
std::string go_time(int64_t unix_ns) {
  std::string text = format_rfc3339({unix_ns - unix_ns % 1'000'000'000});
  text.replace(text.find('T'), 1, " ");
  text.replace(text.find('Z'), 1, " +0000 UTC");
  return text;
}

}  // namespace

std::span<const MetricRow> metric_rows() { return kRows; }

void Registry::Aggregate::add(double value) {
  min = count == 0 ? value : std::min(min, value);
  max = count == 0 ? value : std::max(max, value);
  ++count;
  sum += value;
  sum_of_squares += value * value;
}

int64_t Registry::interval() const { return clock_.wall().unix_ns / kInterval.count(); }

void Registry::roll(Cell& cell, int64_t interval) {
  if (cell.interval == interval) return;
  cell.last = cell.interval + 1 == interval ? cell.current : Aggregate();
  cell.current = Aggregate();
  cell.interval = interval;
}

void Registry::set(Metric metric, double value) {
  STEPPE_ASSERT(kRows[static_cast<size_t>(metric)].kind == Kind::kGauge);
  const std::lock_guard lock(mutex_);
  Cell& cell = cells_[static_cast<size_t>(metric)];
  cell.set = true;
  cell.gauge = value;
}

void Registry::count(Metric metric, uint64_t events) {
  STEPPE_ASSERT(kRows[static_cast<size_t>(metric)].kind == Kind::kCounter);
  record(metric, static_cast<double>(events));
}

void Registry::sample(Metric metric, double value) {
  STEPPE_ASSERT(kRows[static_cast<size_t>(metric)].kind == Kind::kSample);
  record(metric, value);
}

void Registry::record(Metric metric, double value) {
  const int64_t now = interval();
  const std::lock_guard lock(mutex_);
  Cell& cell = cells_[static_cast<size_t>(metric)];
  roll(cell, now);
  cell.set = true;
  if (kRows[static_cast<size_t>(metric)].kind == Kind::kSample) {
    if (cell.latest.size() < kQuantileSamples) cell.latest.emplace_back();
    cell.latest[cell.total.count % kQuantileSamples] = {now, value};
  }
  cell.current.add(value);
  cell.total.add(value);
}

schema::MetricsSummary Registry::summary() const {
  const int64_t now = interval();
  schema::MetricsSummary summary;
  summary.set_timestamp(go_time((now - 1) * kInterval.count()));
  const std::lock_guard lock(mutex_);
  for (const MetricRow& row : kRows) {
    Cell& cell = cells_[static_cast<size_t>(row.metric)];
    if (row.kind == Kind::kGauge) {
      if (!cell.set) continue;
      schema::GaugeValue* gauge = summary.add_gauges();
      gauge->set_name(std::string(row.name));
      gauge->set_value(cell.gauge);
      continue;
    }
    roll(cell, now);
    const Aggregate& last = clock_.now() - started_ < kInterval ? cell.total : cell.last;
    if (last.count == 0) continue;
    schema::SampledValue* value = row.kind == Kind::kCounter ? summary.add_counters() : summary.add_samples();
    const auto n = static_cast<double>(last.count);
    value->set_name(std::string(row.name));
    value->set_count(static_cast<int64_t>(last.count));
    value->set_rate(last.sum / std::chrono::duration<double>(kInterval).count());
    value->set_sum(last.sum);
    value->set_min(last.min);
    value->set_max(last.max);
    value->set_mean(last.sum / n);
    if (last.count > 1) value->set_stddev(std::sqrt(std::max(0.0, (n * last.sum_of_squares - last.sum * last.sum) / (n * (n - 1)))));
  }
  return summary;
}

void Registry::report(Report& out) const {
  const int64_t now = interval();
  const std::lock_guard lock(mutex_);
  for (const MetricRow& row : kRows) {
    const Cell& cell = cells_[static_cast<size_t>(row.metric)];
    if (!cell.set) continue;
    if (row.kind == Kind::kGauge) out.gauge(row.name, nullptr, cell.gauge);
    if (row.kind == Kind::kCounter) out.counter(row.name, nullptr, cell.total.sum);
    if (row.kind == Kind::kSample) {
      std::vector<double> recent;
      for (const auto& [when, value] : cell.latest) {
        if (now - when <= kQuantileIntervals) recent.push_back(value);
      }
      out.summary(row.name, std::move(recent), cell.total.sum, cell.total.count);
    }
    out.describe(row.name, row.help);
  }
}

}  // namespace steppe::telemetry
