#include "agent/telemetry/exposition.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "agent/schema/stats.pb.h"
#include "init/base/text.h"

namespace steppe::telemetry {
namespace {

constexpr size_t kDatagramBytes = 1400;

template <class Visit>
void each_family(const Reports& reports, const NameFilter& filter, const Visit& visit) {
  for (const Report* report : reports) {
    for (const auto& [name, family] : report->families()) {
      if (filter.passes(name)) visit(name, family);
    }
  }
}

void append_value(std::string& out, double value) {
  if (!std::isfinite(value)) {
    out += "NaN";
    return;
  }
  std::array<char, 32> digits;
  const bool whole = std::abs(value) < 1e15 && value == std::trunc(value);
  char* const last = digits.data() + digits.size();
  out.append(digits.data(), whole ? std::to_chars(digits.data(), last, static_cast<int64_t>(value)).ptr
                                  : std::to_chars(digits.data(), last, value).ptr);
}

void append_sample(std::string& out, std::string_view name, std::string_view suffix, double value) {
  out.append(name).append(suffix) += ' ';
  append_value(out, value);
  out += '\n';
}

std::string_view labels_text(const Labels& labels) { return labels ? std::string_view(labels->prometheus) : ""; }

// Without the characters that separate the parts of a statsd line.
std::string statsd_word(std::string text) {
  std::ranges::replace_if(text, [](char c) { return std::string_view(":|@#, \n\r").contains(c); }, '_');
  return text;
}

}  // namespace

bool NameFilter::passes(std::string_view name) const {
  if (only_nomads && !name.starts_with("nomad.")) return false;

  size_t longest = 0;
  bool allowed = otherwise;
  for (const std::string_view rule : rules) {
    if (rule.empty() || rule.size() < longest || !name.starts_with(rule.substr(1))) continue;
    allowed = rule.front() == '+' && (rule.size() > longest || allowed);
    longest = rule.size();
  }
  return allowed;
}

std::string prometheus_text(const Reports& reports, const NameFilter& filter) {
  size_t size = 0;
  each_family(reports, filter, [&](std::string_view name, const Report::Family& family) {
    for (const Report::Point& point : family.points) size += name.size() + labels_text(point.labels).size() + 24;
    size += 4 * name.size() + family.help.size() + 100;
  });
  std::string out;
  out.reserve(size);
  each_family(reports, filter, [&](std::string_view dotted, const Report::Family& family) {
    std::string name(dotted);
    std::ranges::replace(name, '.', '_');
    if (!family.help.empty()) out.append("# HELP ").append(name).append(" ").append(family.help) += '\n';
    out.append("# TYPE ").append(name);
    out += family.kind == Kind::kGauge ? " gauge\n" : family.kind == Kind::kCounter ? " counter\n" : " summary\n";
    for (const Report::Point& point : family.points) append_sample(out, name, labels_text(point.labels), point.value);
    if (family.kind != Kind::kSample) return;
    append_sample(out, name, "_sum", family.sum);
    append_sample(out, name, "_count", static_cast<double>(family.count));
  });
  return out;
}

void complete_summary(const Reports& reports, const NameFilter& filter, schema::MetricsSummary& summary) {
  const auto sift = [&](auto& list) {
    const auto hidden = [&](const auto& metric) { return !filter.passes(metric.name()); };
    list.erase(std::remove_if(list.begin(), list.end(), hidden), list.end());
  };
  sift(*summary.mutable_gauges());
  sift(*summary.mutable_counters());
  sift(*summary.mutable_samples());
  each_family(reports, filter, [&](std::string_view name, const Report::Family& family) {
    for (const Report::Point& point : family.points) {
      schema::GaugeValue& gauge = *summary.add_gauges();
      gauge.set_name(std::string(name));
      gauge.set_value(point.value);
      if (point.labels) gauge.mutable_labels()->insert(point.labels->pairs.begin(), point.labels->pairs.end());
    }
  });
}

std::string StatsdEncoder::line(std::string_view name, const Labels& labels, double value, char type) const {
  std::string out(name);
  std::vector<std::string> tags;
  for (size_t i = 0; labels && i < labels->pairs.size(); ++i) {
    const auto& [key, text] = labels->pairs[i];
    if (dialect_ == Dialect::kPlain) out.append(".").append(statsd_word(text));
    if (dialect_ == Dialect::kDatadog) tags.push_back(key + ":" + statsd_word(text));
  }
  tags.insert(tags.end(), tags_.begin(), tags_.end());
  out += ':';
  append_value(out, value);
  out.append("|") += type;
  if (!tags.empty()) out.append("|#").append(join(tags, ","));
  return out + "\n";
}

std::vector<std::string> StatsdEncoder::encode(const Reports& reports, const NameFilter& filter) {
  std::vector<std::string> datagrams;
  const auto add = [&](const std::string& text) {
    if (datagrams.empty() || datagrams.back().size() + text.size() > kDatagramBytes) datagrams.emplace_back();
    datagrams.back() += text;
  };
  std::map<std::string, double> totals;
  each_family(reports, filter, [&](std::string_view name, const Report::Family& family) {
    for (const Report::Point& point : family.points) {
      if (!std::isfinite(point.value)) continue;
      if (family.kind != Kind::kCounter) {
        add(line(name, point.labels, point.value, 'g'));
        continue;
      }
      const std::string series = std::string(name).append(labels_text(point.labels));
      totals[series] = point.value;
      if (const double increase = point.value - totals_[series]; increase > 0) {
        add(line(name, point.labels, increase, 'c'));
      }
    }
  });
  totals_ = std::move(totals);
  return datagrams;
}

}  // namespace steppe::telemetry
