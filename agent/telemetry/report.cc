#include "agent/telemetry/report.h"

#include <algorithm>
#include <cmath>
#include <format>

#include "init/base/text.h"

namespace steppe::telemetry {
namespace {

void append_escaped(std::string& out, std::string_view value) {
  for (const char c : to_utf8(value)) {
    if (c == '\\' || c == '"' || c == '\n') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
}

std::string label_name(std::string name) {
  const auto digit = [](char c) { return c >= '0' && c <= '9'; };
  const auto refused = [&](char c) { return !digit(c) && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z'); };
  std::ranges::replace_if(name, refused, '_');
  return name.empty() || digit(name.front()) ? "_" + name : name;
}

}  // namespace

Labels make_labels(LabelPairs pairs) {
  if (pairs.empty()) return nullptr;
  auto set = std::make_shared<LabelSet>();
  for (auto& [given, value] : pairs) {
    std::string name = label_name(std::move(given));
    if (std::ranges::contains(set->pairs, name, &LabelPairs::value_type::first)) continue;
    set->prometheus.append(set->pairs.empty() ? "{" : ",").append(name).append("=\"");
    append_escaped(set->prometheus, value);
    set->prometheus += '"';
    set->pairs.emplace_back(std::move(name), std::move(value));
  }
  set->prometheus += '}';
  return set;
}

void Report::gauge(std::string_view name, Labels labels, double value) {
  families_[name].points.push_back({std::move(labels), value});
}

void Report::counter(std::string_view name, Labels labels, double total) {
  Family& family = families_[name];
  family.kind = Kind::kCounter;
  family.points.push_back({std::move(labels), total});
}

void Report::summary(std::string_view name, std::vector<double> recent, double sum, uint64_t count) {
  Family& family = families_[name];
  family.kind = Kind::kSample;
  family.sum = sum;
  family.count = count;
  std::ranges::sort(recent);
  for (const size_t percent : {50U, 90U, 99U}) {
    const size_t rank = (percent * recent.size() + 99) / 100;  // the nearest-rank method
    const std::string quantile = std::format("{}", static_cast<double>(percent) / 100);
    family.points.push_back({make_labels({{"quantile", quantile}}), recent.empty() ? std::nan("") : recent[rank - 1]});
  }
}

void Report::describe(std::string_view name, std::string_view help) { families_[name].help = help; }

}  // namespace steppe::telemetry
