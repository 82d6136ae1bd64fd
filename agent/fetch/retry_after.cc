#include "agent/fetch/retry_after.h"

#include <algorithm>
#include <ctime>

#include "init/base/text.h"

namespace steppe::client {

Duration parse_retry_after(std::string_view value, WallTime now, Duration longest) {
  const std::string text(trim(value));
  int64_t seconds = 0;
  if (std::tm date{}; ::strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &date) != nullptr)
    seconds = ::timegm(&date) - now.unix_ns / 1'000'000'000;
  else seconds = parse_int(text.substr(0, text.find('.'))).value_or(0);

  return std::chrono::seconds(std::clamp<int64_t>(seconds, 0, longest / std::chrono::seconds(1)));
}

}  // namespace steppe::client
