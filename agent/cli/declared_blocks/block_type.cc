#include "agent/cli/declared_blocks/block_type.h"

#include <algorithm>
#include <format>

#include "init/base/byte_size.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

constexpr int64_t kDayNs = Duration(std::chrono::days(1)).count();

// Go's syntax, after an optional number of days.
Result<Duration> parse_duration_words(std::string_view text) {
  const size_t unit = text.find('d');
  if (unit == std::string_view::npos) return parse_duration(text);

  const std::string_view rest = text.substr(unit + 1);
  STEPPE_TRY(const uint64_t days, parse_uint(text.substr(0, unit)));
  STEPPE_TRY(const Duration more, parse_duration(rest.empty() ? "0" : rest));
  if (more.count() < 0 || days > static_cast<uint64_t>((INT64_MAX - more.count()) / kDayNs))
    return {Code::kInvalid, "out of range"};
  return Duration(static_cast<int64_t>(days) * kDayNs) + more;
}

}  // namespace

BlockKey key(std::string_view name, std::string_view member, Takes takes, std::string_view fallback) {
  return {std::string(name), std::string(member), takes, std::string(fallback)};
}

BlockKey nested(std::string_view name, std::string_view member, Takes takes, BlockKeys keys) {
  return {std::string(name), std::string(member), takes, "", std::move(keys)};
}

BlockKey BlockKey::required() && { return std::move(*this).omitted(IfOmitted::kRefused); }

BlockKey BlockKey::omitted(IfOmitted meaning) && {
  if_omitted = meaning;
  return std::move(*this);
}

BlockKey BlockKey::write_only() && {
  is_write_only = true;
  return std::move(*this);
}

BlockKey BlockKey::spelled(Spelling by) && {
  spelling = std::move(by);
  return std::move(*this);
}

BlockKey BlockKey::one_of(std::vector<std::string> words) && {
  choices = std::move(words);
  return std::move(*this);
}

BlockKey BlockKey::at_least(std::string_view least) && {
  minimum = least;
  return std::move(*this);
}

Result<Json> BlockKey::parse(std::string_view text) const {
  Json value;
  if (takes == Takes::kFlag) {
    if (text != "true" && text != "false") return {Code::kInvalid, "expected true or false"};
    value.set_boolean(text == "true");
  } else if (takes == Takes::kCount) {
    value.set_integer(parse_int(text).value_or(-1));
    if (value.integer() < 0) return {Code::kInvalid, "expected a whole number from 0"};
  } else if (takes == Takes::kDuration || takes == Takes::kDurationText) {
    const Result<Duration> span = parse_duration_words(text);
    if (!span.ok() || (takes == Takes::kDuration && span->count() < 0))
      return {Code::kInvalid, R"(expected a duration such as "90s", "1h30m" or "30d")"};
    if (takes == Takes::kDuration) value.set_integer(span->count());
    else value.set_text(format_duration(*span));
  } else if (takes == Takes::kSize) {
    const Result<Bytes> size = parse_byte_size(text);
    if (!size.ok() || size->count > INT64_MAX) return {Code::kInvalid, R"(expected a size such as "10GiB")"};
    value.set_integer(static_cast<int64_t>(size->count));
  } else if (spelling) {
    STEPPE_TRY(*value.mutable_text(), spelling(text));
  } else {
    if (!choices.empty() && !std::ranges::contains(choices, text))
      return {Code::kInvalid, "expected one of " + join(choices, ", ")};
    value.set_text(std::string(text.empty() ? std::string_view(fallback) : text));
  }

  if (!minimum.empty() && text != minimum && value.integer() < parse(minimum)->integer())
    return {Code::kInvalid, "expected at least " + minimum};
  return value;
}

Json BlockKey::default_value() const { return fallback.empty() ? Json() : *parse(fallback); }

std::string duration_words(int64_t nanoseconds) {
  if (nanoseconds > 0 && nanoseconds % kDayNs == 0) return std::format("{}d", nanoseconds / kDayNs);

  std::string text = format_duration(Duration(nanoseconds));
  if (text.ends_with("m0s")) text.resize(text.size() - 2);
  if (text.ends_with("h0m")) text.resize(text.size() - 2);
  return text;
}

std::string size_words(int64_t bytes) {
  constexpr std::pair<const char*, int64_t> kUnits[] = {{"TiB", 1LL << 40}, {"GiB", 1 << 30},  {"GB", 1'000'000'000},
                                                        {"MiB", 1 << 20},   {"MB", 1'000'000}, {"KiB", 1 << 10}};
  for (const auto& [name, size] : kUnits) {
    if (bytes != 0 && bytes % size == 0) return std::format("{}{}", bytes / size, name);
  }
  return std::to_string(bytes);
}

}  // namespace steppe::cli::declared
