#include "agent/services/providers/http_peer.h"

#include <algorithm>

#include "agent/fetch/dialler.h"
#include "init/base/text.h"
#include "init/io/resolve.h"

namespace steppe::providers {
namespace {

bool breaks_a_line(std::string_view text) {
  return text.find_first_of(std::string_view("\r\n\0", 3)) != std::string_view::npos;
}

constexpr int kMostPeerRedirects = 10;
constexpr size_t kMaxIdleConnections = 4;
constexpr Duration kIdleConnectionLife = std::chrono::seconds(15);  // A firewall may drop one in silence.

bool is_redirect(int status) { return (status >= 301 && status <= 303) || status == 307 || status == 308; }

void erase_header(http::Headers& headers, std::string_view name) {
  std::erase_if(headers, [&](const auto& header) { return equals_ignoring_case(header.first, name); });
}

// Points `peer` and `request` at `location`.
Result<> redirect(int status, std::string_view location, Redirects rule, PeerSettings& peer, http::Request& request) {
  const Result<Url> from = Url::parse(peer.url + request.path);  // fails for a Unix socket
  STEPPE_TRY(const Url to, from.ok() ? from->resolve(location) : Url::parse(location));
  const bool drops_tls = from.ok() && from->scheme == "https" && to.scheme != "https";
  if (drops_tls && rule == Redirects::kWithinOneService)
    return {Code::kDenied, "it redirects to " + to.shown() + ", which is not HTTPS"};

  const bool same_host = from.ok() && from->host == to.host;
  if (!same_host || from->port != to.port) erase_header(request.headers, "Host");
  if (rule == Redirects::kAsABrowser && !same_host) {
    for (const char* name : {"Authorization", "Cookie"}) erase_header(request.headers, name);
  }
  if (rule == Redirects::kAsABrowser && status <= 303) {
    if (request.method != "HEAD") request.method = "GET";
    request.body.clear();
  }

  peer.url = std::format("{}://{}", to.scheme, io::Address{.ip = to.host, .port = to.port}.text());
  request.path = to.target;
  request.query = {};
  return {};
}

}  // namespace

std::string encode_path(std::string_view path) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(path, '/')) parts.push_back(http::percent_encode(part));
  return join(parts, "/");
}

io::Task<Result<http::Target>> HttpPeer::target(http::Request& request, io::Deadline deadline) {
  if (settings_.url.starts_with("unix://"))
    co_return http::Target{{{.unix_path = settings_.url.substr(7)}}, "localhost"};
  STEPPE_CO_TRY(const Url url, Url::parse(settings_.url));
  const client::Dialler dialler(loop_, network_, settings_.catalog,
                                settings_.direct ? client::Proxies() : client::proxies_of_environment());
  STEPPE_CO_TRY(client::Dialler::Route route, co_await dialler.route(url, settings_.tls, std::move(deadline)));
  dialler.address(url, request);

  http::Target out{std::move(route.addresses), io::Address{.ip = url.host, .port = url.port}.text(),
                   std::move(route.handshake)};
  const auto is_host = [](const auto& header) { return equals_ignoring_case(header.first, "Host"); };
  if (const std::string* host = http::find_header(request.headers, "Host")) out.host = *host;
  std::erase_if(request.headers, is_host);
  co_return out;
}

Result<> HttpPeer::complete(http::Request& request) const {
  for (const auto& header : settings_.headers) {
    if (http::find_header(request.headers, header.first) == nullptr) request.headers.push_back(header);
  }
  const auto broken = [](const auto& header) { return breaks_a_line(header.first) || breaks_a_line(header.second); };
  const std::string line = request.method + request.path;
  if (breaks_a_line(line) || line.contains(' ') || std::ranges::any_of(request.headers, broken)) {
    return Error(Code::kInvalid, "the request has a line break in a header, or white space in its method or path");
  }
  return {};
}

io::Task<Result<http::Response>> HttpPeer::upload(http::Request request, uint64_t size, http::BodySource source,
                                                  io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(complete(request));
  STEPPE_CO_TRY(http::Target to, co_await target(request, deadline));
  http::Client client(loop_, network_, rng_, std::move(to), {.body = Bytes::mib(1)});
  co_return co_await client.upload(std::move(request), size, std::move(source), std::move(deadline));
}

io::Task<Result<http::Response>> HttpPeer::call(http::Request request, io::Deadline deadline, http::BodySink sink) {
  STEPPE_CO_TRY_VOID(complete(request));
  STEPPE_CO_TRY(http::Target to, co_await target(request, deadline));
  http::Client client(loop_, network_, rng_, std::move(to), {.body = sink ? Bytes::mib(1) : Bytes::mib(32)});
  co_return co_await client.stream(std::move(request), std::move(sink), std::move(deadline));
}

io::Task<Result<http::Response>> HttpPeer::call_keeping(KeptConnections& kept, http::Request request,
                                                        io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(complete(request));
  STEPPE_CO_TRY(const http::Target to, co_await target(request, deadline));
  http::Client client(loop_, network_, rng_, to, {.body = Bytes::mib(32)});
  std::erase_if(kept.idle, [&](const auto& one) { return loop_.now() - one.since > kIdleConnectionLife; });

  std::unique_ptr<io::Stream> stream;
  Result<http::Response> response = Error(Code::kUnavailable, "no connection is kept");
  if (!kept.idle.empty()) {
    stream = std::move(kept.idle.back().stream);
    kept.idle.pop_back();
    response = co_await client.call_on(*stream, request, deadline);
  }

  // The server may have closed the one that was kept.
  if (!response.ok()) {
    STEPPE_CO_TRY(stream, co_await io::connect_any(loop_, network_, to.addresses, deadline));
    if (to.secure) {
      STEPPE_CO_TRY(stream, co_await to.secure(std::move(stream), deadline));
    }
    response = co_await client.call_on(*stream, std::move(request), deadline);
  }

  if (!response.ok()) co_return response;
  const std::string* connection = http::find_header(response->headers, "Connection");
  const bool closes = connection != nullptr && lower(*connection).contains("close");
  if (!closes && kept.idle.size() < kMaxIdleConnections) kept.idle.push_back({std::move(stream), loop_.now()});
  co_return response;
}

io::Task<Result<http::Response>> HttpPeer::call_following(http::Request request, Redirects rule, io::Deadline deadline,
                                                          http::BodySink sink) {
  PeerSettings next = settings_;
  for (int followed = 0; followed <= kMostPeerRedirects; ++followed) {
    HttpPeer peer(loop_, network_, rng_, next);
    Result<http::Response> answer = co_await peer.call(request, deadline, sink);
    // The errno is dropped, because it says nothing about the peer that the caller named.
    if (!answer.ok() && followed > 0)
      co_return Error(answer.error().code(), "after a redirect: " + answer.error().message());

    STEPPE_CO_TRY(http::Response response, std::move(answer));
    const std::string* location = http::find_header(response.headers, "Location");
    if (rule == Redirects::kNone || !is_redirect(response.status) || location == nullptr) co_return response;

    STEPPE_CO_TRY_VOID(redirect(response.status, *location, rule, next, request));
  }
  co_return Error(Code::kUnavailable, std::format("it redirects more than {} times", kMostPeerRedirects));
}

}  // namespace steppe::providers
