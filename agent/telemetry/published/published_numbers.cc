#include "agent/telemetry/published/published_numbers.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <format>

#include "init/base/text.h"

namespace steppe::telemetry {
namespace {

// The length of the name at the start of `text`. Only a metric's name may have colons.
size_t name_length(std::string_view text, std::string_view more) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  const auto is_allowed = [&](char c) {
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || more.contains(c);
  };
  if (text.empty() || is_digit(text.front())) return 0;
  return static_cast<size_t>(std::ranges::find_if_not(text, is_allowed) - text.begin());
}

std::string take_name(std::string_view& rest, std::string_view more) {
  std::string name(rest.substr(0, name_length(rest, more)));
  rest.remove_prefix(name.size());
  return name;
}

// Skips blanks before and after `mark`.
bool take_mark(std::string_view& rest, char mark) {
  const std::string_view ahead = trim(rest);
  if (!ahead.starts_with(mark)) return false;

  rest = trim(ahead.substr(1));
  return true;
}

std::string_view take_word(std::string_view& rest) {
  const std::string_view ahead = trim(rest), word = ahead.substr(0, ahead.find_first_of(" \t"));
  rest = ahead.substr(word.size());
  return word;
}

Result<std::string> take_quoted(std::string_view& rest) {
  if (!rest.starts_with('"')) return Error(Code::kInvalid, "a label's value needs double quotes");

  std::string value;
  for (size_t at = 1; at < rest.size(); ++at) {
    if (rest[at] == '"') {
      rest.remove_prefix(at + 1);
      return to_utf8(value);
    }
    const bool escaped = rest[at] == '\\' && at + 1 < rest.size();
    if (escaped) ++at;
    value += escaped && rest[at] == 'n' ? '\n' : rest[at];
  }
  return Error(Code::kInvalid, "a label's value lacks its closing quote");
}

Result<> take_labels(std::string_view& rest, schema::PublishedNumber& out) {
  while (!take_mark(rest, '}')) {
    const std::string name = take_name(rest, "_");
    if (name.empty() || name.starts_with("__") || !take_mark(rest, '='))
      return {Code::kInvalid, R"(expected a label such as card="1", or })"};
    if (out.labels().contains(name)) return {Code::kInvalid, "a label is given twice"};

    STEPPE_TRY(std::string value, take_quoted(rest));
    (*out.mutable_labels())[name] = std::move(value);
    if (!take_mark(rest, ',') && !trim(rest).starts_with('}')) return {Code::kInvalid, "expected , or } after a label"};
  }
  return {};
}

Result<schema::PublishedNumber> parse_sample(std::string_view rest) {
  schema::PublishedNumber out;
  out.set_name(take_name(rest, "_:"));
  if (out.name().empty() || rest.find_first_of(" \t{") != 0)
    return Error(Code::kInvalid, "expected a name of letters, digits and underscores, and a number");
  if (take_mark(rest, '{')) STEPPE_TRY_VOID(take_labels(rest, out));

  std::string_view digits = take_word(rest);
  if (digits.starts_with('+')) digits.remove_prefix(1);
  double value = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), value);
  if (error != std::errc() || end != digits.end()) return Error(Code::kInvalid, "expected a number, without a unit");
  if (!trim(rest).empty() && !parse_int(trim(rest)).ok())
    return Error(Code::kInvalid, "only a timestamp may follow the number");

  // Prometheus takes an empty label for an absent one.
  auto& labels = *out.mutable_labels();
  for (auto at = labels.begin(); at != labels.end();) at = at->second.empty() ? labels.erase(at) : std::next(at);
  out.set_value(value);
  return out;
}

LabelPairs sorted_labels(const schema::PublishedNumber& number) {
  LabelPairs pairs;
  for (const auto& [name, value] : number.labels()) pairs.emplace_back(name, value);
  std::ranges::sort(pairs);
  return pairs;
}

class NumbersParser {
 public:
  Result<> add_line(std::string_view line) {
    if (take_mark(line, '#')) {
      const bool is_type = take_word(line) == "TYPE";
      const std::string_view name = take_word(line);
      if (is_type && take_word(line) == "counter") counters_.emplace(name);
      return {};
    }
    if (line.empty()) return {};

    STEPPE_TRY(schema::PublishedNumber number, parse_sample(line));
    const std::string series = series_text(number);
    if (series.size() > kMaxPublishedSeriesBytes)
      return {Code::kInvalid, std::format("a name with its labels has at most {} bytes", kMaxPublishedSeriesBytes)};
    if (!seen_.insert(series).second) return {Code::kInvalid, "an earlier line has the same name and labels"};
    if (seen_.size() > kMaxPublishedNumbers)
      return {Code::kInvalid, std::format("a task publishes at most {} numbers", kMaxPublishedNumbers)};

    number.set_counter(counters_.contains(number.name()));
    if (std::isfinite(number.value())) numbers.push_back(std::move(number));
    return {};
  }

  PublishedNumbers numbers;

 private:
  std::set<std::string> seen_, counters_;
};

}  // namespace

Result<PublishedNumbers> parse_published_numbers(std::string_view text) {
  NumbersParser parser;
  size_t number = 0;
  for (const std::string_view line : split(text, '\n')) {
    ++number;
    if (const Result<> added = parser.add_line(trim(line)); !added.ok())
      return Error(Code::kInvalid, std::format("line {}: {}", number, added.error().message()));
  }
  return std::move(parser.numbers);
}

std::string series_text(const schema::PublishedNumber& number) {
  const Labels labels = make_labels(sorted_labels(number));
  return labels ? number.name() + labels->prometheus : number.name();
}

void ReportWithNumbers::add(const schema::PublishedNumber& number, LabelPairs of_task) {
  if (number.name().empty() || name_length(number.name(), "_:") != number.name().size()) return;

  for (auto& [name, value] : sorted_labels(number)) {
    while (std::ranges::contains(of_task, name, &LabelPairs::value_type::first)) name.insert(0, "exported_");
    of_task.emplace_back(std::move(name), std::move(value));
  }

  const std::string& name = *names_.insert("task_" + number.name()).first;
  if (number.counter()) counter(name, make_labels(std::move(of_task)), number.value());
  else gauge(name, make_labels(std::move(of_task)), number.value());
}

}  // namespace steppe::telemetry
