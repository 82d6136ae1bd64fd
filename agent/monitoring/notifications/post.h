#pragma once

#include <functional>
#include <string>

#include "agent/lib/http_message/message.h"
#include "agent/lib/resolver/resolver.h"
#include "init/base/rng.h"
#include "init/io/stream.h"
#include "init/io/wait.h"

namespace steppe::notifications {

struct Post {
  std::string url;
  std::string authority;  // PEM; empty: the host's
  http::Headers headers;
  std::string body;
  std::function<void(Duration)> on_retry_after = [](Duration) {};  // is called if a refusal asks for a pause
};

// Succeeds when the receiver answers 2xx. An error names the host, never the rest of the URL.
using Sender = std::function<io::Task<Result<>>(Post post, std::stop_token stop)>;

inline constexpr Duration kLongestRetryAfter = std::chrono::minutes(15);

// Reads the seconds or the date of a Retry-After header (RFC 9110, 10.2.3). Anything else gives zero.
Duration parse_retry_after(std::string_view value, WallTime now);

// A Sender. It waits ten seconds and follows no redirect.
io::Task<Result<>> send_post(io::Loop& loop, io::Network& network, Rng& rng, resolver::CatalogLookup catalog, Post post,
                             std::stop_token stop);

}  // namespace steppe::notifications
