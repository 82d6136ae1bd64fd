#include "agent/jobspec/template_library/library.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <format>

#include "agent/jobspec/template_library/typed.h"
#include "agent/lib/gotemplate/builtins.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

constexpr std::array kMonths = {"January", "February", "March",     "April",   "May",      "June",
                                "July",    "August",   "September", "October", "November", "December"};
constexpr std::array kDays = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};

// time.Format in UTC: each part of the reference time 2006-01-02 15:04:05 stands for that part of `now`.
std::string format_time(WallTime now, std::string_view layout) {
  using namespace std::chrono;
  const sys_time<nanoseconds> time{nanoseconds(now.unix_ns)};
  const auto day = floor<days>(time);
  const year_month_day date(day);
  const hh_mm_ss clock(floor<seconds>(time - day));
  const auto year = static_cast<int>(date.year());
  const unsigned month = static_cast<unsigned>(date.month()), of_month = static_cast<unsigned>(date.day()),
                 weekday_index = weekday(day).c_encoding();
  const auto hour = clock.hours().count(), minute = clock.minutes().count(), second = clock.seconds().count();
  const auto half = hour % 12 == 0 ? 12 : hour % 12;
  const std::string month_name = kMonths[month - 1], day_name = kDays[weekday_index];
  // The longest comes first where one begins another.
  const std::pair<std::string_view, std::string> parts[] = {{"2006", std::format("{:04}", year)},
                                                            {"January", month_name},
                                                            {"Jan", month_name.substr(0, 3)},
                                                            {"Monday", day_name},
                                                            {"Mon", day_name.substr(0, 3)},
                                                            {"MST", "UTC"},
                                                            {"01", std::format("{:02}", month)},
                                                            {"02", std::format("{:02}", of_month)},
                                                            {"03", std::format("{:02}", half)},
                                                            {"04", std::format("{:02}", minute)},
                                                            {"05", std::format("{:02}", second)},
                                                            {"06", std::format("{:02}", year % 100)},
                                                            {"15", std::format("{:02}", hour)},
                                                            {"_2", std::format("{:2}", of_month)},
                                                            {"PM", hour >= 12 ? "PM" : "AM"},
                                                            {"pm", hour >= 12 ? "pm" : "am"},
                                                            {"Z07:00", "Z"},
                                                            {"Z0700", "Z"},
                                                            {"-07:00", "+00:00"},
                                                            {"-0700", "+0000"},
                                                            {"-07", "+00"},
                                                            {"1", std::to_string(month)},
                                                            {"2", std::to_string(of_month)},
                                                            {"3", std::to_string(half)},
                                                            {"4", std::to_string(minute)},
                                                            {"5", std::to_string(second)}};
  std::string out;
  while (!layout.empty()) {
    const auto* part = std::ranges::find_if(parts, [&](const auto& entry) { return layout.starts_with(entry.first); });
    // Zeros or nines behind a dot are a fraction of a second, unless another digit follows: 2006.01.02 is a date.
    const bool run = layout.starts_with(".0") || layout.starts_with(".9");
    const size_t end = run ? std::min(layout.find_first_not_of(layout[1], 1), layout.size()) : 0;
    if (run && (end == layout.size() || layout[end] < '0' || layout[end] > '9')) {
      std::string digits = std::format("{:09}", now.unix_ns % 1'000'000'000).substr(0, std::min<size_t>(end - 1, 9));
      if (layout[1] == '9') digits.erase(digits.find_last_not_of('0') + 1);
      if (!digits.empty()) out += "." + digits;
      layout.remove_prefix(end);
    } else if (part != std::end(parts)) {
      out += part->second;
      layout.remove_prefix(part->first.size());
    } else {
      out += layout.front();
      layout.remove_prefix(1);
    }
  }
  return out;
}

Result<Value> timestamp(WallTime now, Arguments arguments) {
  if (arguments.size() > 1)
    return Error(Code::kInvalid,
                 std::format("wrong number of arguments, expected 0 or 1, but got {}", arguments.size()));
  if (arguments.empty()) return Value(format_time(now, "2006-01-02T15:04:05Z07:00"));
  STEPPE_TRY(const std::string layout, argument_as<std::string>(arguments[0]));
  return Value(layout == "unix" ? std::to_string(now.unix_ns / 1'000'000'000) : format_time(now, layout));
}

// A time.Time, in UTC.
class TimeObject final : public Object {
 public:
  explicit TimeObject(WallTime when) : at(when) {}

  Result<Value> call(std::string_view name, Arguments arguments) override {
    if (name == "Format" && arguments.size() == 1) return Value(format_time(at, show(arguments[0])));
    if (name == "UTC" || name == "Local") return time_value(at);
    if (name == "String") return Value(text());
    if (name == "Month") return Value(format_time(at, "January"));
    if (name == "Weekday") return Value(format_time(at, "Monday"));
    for (const auto& [field, unit] :
         {std::pair("Unix", 1'000'000'000), {"UnixMilli", 1'000'000}, {"UnixMicro", 1000}, {"UnixNano", 1}}) {
      if (name == field) return Value(at.unix_ns / unit);
    }
    for (const auto& [field, layout] :
         {std::pair("Year", "2006"), {"Day", "2"}, {"Hour", "15"}, {"Minute", "4"}, {"Second", "5"}}) {
      if (name == field) return Value(parse_int(format_time(at, layout)).value_or(0));
    }
    return Error(Code::kNotFound, std::format("can't evaluate field {} in type time.Time", name));
  }
  std::string text() const override { return format_time(at, "2006-01-02 15:04:05.999999999 -0700 MST"); }

  const WallTime at;
};

// A time, or seconds since 1970. Sprig takes anything else for the present.
WallTime time_in(const Value& value, WallTime now) {
  constexpr int64_t kLatest = 9'000'000'000;
  if (value.integer() != nullptr) return {std::clamp(*value.integer(), -kLatest, kLatest) * 1'000'000'000};
  const auto* time = value.object() == nullptr ? nullptr : dynamic_cast<const TimeObject*>(value.object()->get());
  return time == nullptr ? now : time->at;
}

void add_time_functions(Functions& out, WallTime now) {
  // The time is the last of `count` arguments.
  const auto add = [&](const char* name, size_t count, Result<Value> (*body)(const std::string& first, WallTime time)) {
    out[name] = [=](Arguments arguments) -> Result<Value> {
      if (arguments.size() != count)
        return Error(Code::kInvalid, std::format("wrong number of args: want {} got {}", count, arguments.size()));
      return count == 0 ? body("", now) : body(show(arguments[0]), time_in(arguments.back(), now));
    };
  };
  add("sprig_now", 0, [](const std::string&, WallTime time) -> Result<Value> { return time_value(time); });
  add("sprig_date", 2,
      [](const std::string& layout, WallTime time) -> Result<Value> { return Value(format_time(time, layout)); });
  add("sprig_htmlDate", 1,
      [](const std::string&, WallTime time) -> Result<Value> { return Value(format_time(time, "2006-01-02")); });
  add("sprig_unixEpoch", 1, [](const std::string&, WallTime time) -> Result<Value> {
    return Value(std::to_string(time.unix_ns / 1'000'000'000));
  });
  add("sprig_dateModify", 2, [](const std::string& change, WallTime time) -> Result<Value> {
    int64_t moved = 0;
    const bool overflows =
        __builtin_add_overflow(time.unix_ns, parse_duration(change).value_or(Duration()).count(), &moved);
    return time_value(overflows ? time : WallTime{moved});
  });
  out["sprig_date_modify"] = out["sprig_dateModify"];
}

}  // namespace

Value time_value(WallTime time) { return std::shared_ptr<Object>(std::make_shared<TimeObject>(time)); }

Functions consul_template_functions(WallTime now) {
  Functions out;
  add_text_functions(out);
  add_data_functions(out);
  add_number_functions(out);
  add_sprig_functions(out);
  add_time_functions(out, now);
  out["spew_sprintf"] = builtins().at("printf");  // they differ in how they print pointers, and no value here is one
  out["timestamp"] = [now](Arguments arguments) { return timestamp(now, arguments); };
  return out;
}

}  // namespace steppe::gotemplate
