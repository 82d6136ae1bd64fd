#include "agent/monitoring/notifications/post.h"

#include <algorithm>
#include <format>

#include "agent/fetch/dialler.h"
#include "agent/fetch/retry_after.h"
#include "agent/services/providers/http_peer.h"
#include "init/base/text.h"

namespace steppe::notifications {

Duration parse_retry_after(std::string_view value, WallTime now) {
  return client::parse_retry_after(value, now, kLongestRetryAfter);
}

io::Task<Result<>> send_post(io::Loop& loop, io::Network& network, Rng& rng, resolver::CatalogLookup catalog, Post post,
                             std::stop_token stop) {
  STEPPE_CO_TRY(const Url url, Url::parse(post.url));
  const std::string address = io::Address{.ip = url.host, .port = url.port}.text();
  providers::PeerSettings settings{std::format("{}://{}", url.scheme, address),
                                   {.authority = std::move(post.authority)},
                                   {{"Host", client::host_header(url)}},
                                   std::move(catalog)};
  if (!url.authorization.empty()) settings.headers.emplace_back("Authorization", url.authorization);

  providers::HttpPeer peer(loop, network, rng, std::move(settings));
  http::Request request{
      .method = "POST", .path = url.target, .headers = std::move(post.headers), .body = std::move(post.body)};
  STEPPE_CO_TRY(
      const http::Response response,
      co_await peer.call(std::move(request), io::Deadline::in(loop, std::chrono::seconds(10), std::move(stop))));
  if (response.status / 100 == 2) co_return Result<>();

  if (const std::string* pause = http::find_header(response.headers, "Retry-After"))
    post.on_retry_after(parse_retry_after(*pause, loop.wall()));

  // Not the body: error pages repeat the URL, which is the secret.
  co_return Error(Code::kUnavailable,
                  std::format("{} answers {} {}", address, response.status, http::reason_phrase(response.status)));
}

}  // namespace steppe::notifications
