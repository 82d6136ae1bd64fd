#pragma once

#include <cstdint>
#include <string>

#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::logs {

// Unix nanoseconds; 0 where it has no bound.
struct Span {
  int64_t since = 0, until = 0;
};

// Each text is empty, a duration before `now`, or an RFC 3339 time.
Result<Span> parse_span(const std::string& since, const std::string& until, WallTime now);

}  // namespace steppe::logs
