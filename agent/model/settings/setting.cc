#include "agent/model/settings/setting.h"

#include <format>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::job_settings {
namespace {

bool read_word(const Type& type, Value& value) {
  const auto is = [&](std::string_view word) { return equals_ignoring_case(value.text, word); };
  if (type.is_switch && (is("on") || is("true"))) value.on = true;
  if (type.is_switch && (is("off") || is("false"))) value.on = false;

  for (const std::string_view word : type.words) {
    if (is(word)) value.word = word;
  }
  return value.on.has_value() || !value.word.empty();
}

bool read_duration(const Type& type, Value& value) {
  if (type.max_duration == Duration()) return false;

  const Result<Duration> duration = parse_duration(value.text);
  if (duration.ok() && *duration >= type.min_duration && *duration <= type.max_duration) value.duration = *duration;
  return value.duration.has_value();
}

bool read_number(const Type& type, Value& value) {
  if (type.max_number == 0) return false;

  value.is_percentage = type.takes_percentage && value.text.ends_with('%');
  const std::string_view digits = value.is_percentage ? trim(value.text.substr(0, value.text.size() - 1)) : value.text;
  const uint64_t max = value.is_percentage ? 100 : type.max_number;

  const Result<uint64_t> number = parse_uint(digits);
  if (number.ok() && *number >= type.min_number && *number <= max) value.number = *number;
  return value.number.has_value();
}

std::optional<Value> read_value(const Type& type, std::string_view text) {
  Value value{.text = trim(text)};
  if (value.text.empty()) return std::nullopt;

  const bool fits = read_word(type, value) || read_duration(type, value) || read_number(type, value);
  return fits || !type.text.empty() ? std::optional(value) : std::nullopt;
}

Value default_of(const Setting& setting) { return read_value(setting.type, setting.fallback).value_or(Value()); }

Value value_in(const google::protobuf::Map<std::string, std::string>& meta, const Setting& setting) {
  const auto found = meta.empty() ? meta.end() : meta.find(setting.key);
  return found == meta.end() ? default_of(setting) : setting.parse(found->second).value_or(default_of(setting));
}

// "24h" instead of "24h0m0s".
std::string short_duration(Duration duration) {
  std::string text = format_duration(duration);
  if (text.ends_with("m0s")) text.resize(text.size() - 2);
  if (text.ends_with("h0m")) text.resize(text.size() - 2);
  return text;
}

std::string one_of(std::vector<std::string> choices) {
  std::string last = std::move(choices.back());
  choices.pop_back();
  return choices.empty() ? last : join(choices, ", ") + " or " + last;
}

}  // namespace

std::vector<std::string_view> Value::list() const {
  std::vector<std::string_view> entries;
  if (text.empty()) return entries;

  for (const std::string_view entry : split(text, ',')) {
    if (!trim(entry).empty()) entries.push_back(trim(entry));
  }
  return entries;
}

std::string_view Setting::name() const {
  const std::string_view whole = key;
  return whole.substr(whole.find('_') + 1);
}

Result<Value> Setting::parse(std::string_view text) const {
  if (type.may_be_empty && trim(text).empty()) return default_of(*this);

  std::optional<Value> value = read_value(type, text);
  if (!value) return Error(Code::kInvalid, std::format("meta {} = \"{}\" must be {}", key, text, describe(type)));
  value->is_given = true;
  return *value;
}

Value Setting::of(const schema::Job& job) const { return value_in(job.meta(), *this); }
Value Setting::of(const schema::TaskGroup& group) const { return value_in(group.meta(), *this); }
Value Setting::of(const schema::Task& task) const { return value_in(task.meta(), *this); }

Value Setting::of(const schema::Job& job, const schema::TaskGroup& group) const {
  const Value own = of(group);
  return own.is_given ? own : of(job);
}

std::string describe(const Type& type) {
  std::vector<std::string> forms;
  if (type.is_switch) forms = {"\"on\"", "\"off\""};
  for (const std::string_view word : type.words) {
    if (!word.empty()) forms.push_back(std::format("\"{}\"", word));
  }

  if (type.max_duration != Duration()) {
    forms.push_back(
        std::format("a duration from {} to {}", short_duration(type.min_duration), short_duration(type.max_duration)));
  }
  if (type.max_number == UINT64_MAX) forms.emplace_back("a number");
  else if (type.max_number != 0)
    forms.push_back(std::format("a number from {} to {}", type.min_number, type.max_number));
  if (type.takes_percentage) forms.emplace_back("a percentage");
  if (!type.text.empty()) forms.emplace_back(type.text);
  return one_of(std::move(forms));
}

std::string describe(Places places) {
  std::vector<std::string> names;
  if ((places & kJob) != 0) names.emplace_back("the job");
  if ((places & kGroup) != 0) names.emplace_back("a group");
  if ((places & kTask) != 0) names.emplace_back("a task");
  return one_of(std::move(names));
}

}  // namespace steppe::job_settings
