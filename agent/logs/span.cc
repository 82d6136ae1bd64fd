#include "agent/logs/span.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::logs {
namespace {

// 0 for the empty text.
Result<int64_t> parse_moment(std::string_view name, const std::string& text, WallTime now) {
  if (text.empty()) return int64_t{0};
  if (const auto ago = parse_duration(text); ago.ok() && ago->count() >= 0)
    return std::max<int64_t>(1, now.unix_ns - ago->count());
  if (const auto time = parse_rfc3339(text); time.ok()) return std::clamp<int64_t>(time->unix_ns, 1, INT64_MAX / 2);
  return Error(Code::kInvalid,
               std::format("{} must be a duration such as 15m, or a time such as 2026-01-31T08:00:00Z", name));
}

}  // namespace

Result<Span> parse_span(const std::string& since, const std::string& until, WallTime now) {
  Span span;
  STEPPE_TRY(span.since, parse_moment("since", since, now));
  STEPPE_TRY(span.until, parse_moment("until", until, now));
  if (span.until != 0 && span.until < span.since) return Error(Code::kInvalid, "until is earlier than since");
  return span;
}

}  // namespace steppe::logs
