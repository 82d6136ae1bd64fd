#include "agent/services/providers/provider_link.h"

#include <format>

#include "agent/acl/jwt.h"
#include "agent/fetch/dialler.h"
#include "agent/http/client.h"
#include "agent/lib/resolver/resolver.h"
#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "agent/tls/tls_stream.h"
#include "init/base/text.h"
#include "init/base/version.h"
#include "init/io/epoll_loop.h"

namespace steppe::providers {
namespace {

constexpr Duration kProviderAnswersWithin = std::chrono::seconds(10);
constexpr int kMostRedirects = 5;
constexpr size_t kLongestReason = 300;

struct ProviderPlace {
  bool secure = false;
  std::string authority, host;
  uint16_t port = 0;
  http::Request request;
};

Result<ProviderPlace> place_of_provider(std::string_view url) {
  const Error unusable(Code::kInvalid, std::format("\"{}\" is no http or https URL", url));
  ProviderPlace place;
  place.secure = url.starts_with("https://");
  if ((!place.secure && !url.starts_with("http://")) || url.find_first_of(" \r\n\t") != std::string_view::npos)
    return unusable;
  url.remove_prefix(url.find("//") + 2);
  place.authority = url.substr(0, url.find_first_of("/?"));
  url.remove_prefix(place.authority.size());
  const size_t mark = url.find('?');
  place.request.path = url.starts_with('/') ? url.substr(0, mark) : "/";
  if (mark != std::string_view::npos) {
    STEPPE_TRY(place.request.query, http::Query::parse(url.substr(mark + 1)));
  }
  const size_t colon = place.authority.ends_with(']') ? std::string::npos : place.authority.rfind(':');
  place.host = place.authority.substr(0, colon);
  if (place.host.starts_with('[') && place.host.ends_with(']'))
    place.host = place.host.substr(1, place.host.size() - 2);
  uint64_t port = place.secure ? 443 : 80;
  if (colon != std::string::npos) port = parse_uint(place.authority.substr(colon + 1)).value_or(0);
  if (place.host.empty() || port == 0 || port > UINT16_MAX) return unusable;
  place.port = static_cast<uint16_t>(port);
  return place;
}

// Of the body only OAuth's own two fields are told (RFC 6749, 5.2).
Error provider_refusal(const ProviderPlace& place, const http::Response& response) {
  std::string text = std::format("{} answers {} for {}", place.host, response.status, place.request.path);
  schema::Value body;
  if (!schema::read_json(response.body, &body).ok()) body.Clear();
  for (const char* field : {"error", "error_description"}) {
    if (const std::string& said = acl::member(body, field).text(); !said.empty())
      text += ": " + to_utf8(said.substr(0, kLongestReason));
  }
  return {Code::kUnavailable, std::move(text)};
}

// Where a redirect leads; empty if it is not followed. Credentials stay with the host that they were meant for.
std::string redirected(const ProviderPlace& from, const acl::WebRequest& asked, const http::Response& response) {
  const std::string* location = http::find_header(response.headers, "Location");
  if (response.status / 100 != 3 || location == nullptr || !asked.form.empty()) return {};
  const std::string scheme = from.secure ? "https:" : "http:";
  std::string url = *location;
  if (url.starts_with("//")) url = scheme + url;
  else if (url.starts_with('/')) url = std::format("{}//{}{}", scheme, from.authority, url);
  else if (!url.contains("://"))
    url = std::format("{}//{}{}{}", scheme, from.authority,
                      from.request.path.substr(0, from.request.path.rfind('/') + 1), url);
  const Result<ProviderPlace> to = place_of_provider(url);
  if (!to.ok() || (from.secure && !to->secure) || (!asked.authorization.empty() && to->authority != from.authority))
    return {};
  return url;
}

io::Task<Result<http::Response>> ask_once(io::Loop& loop, io::Network& network, const client::Dialler& dialler,
                                          ProviderPlace place, const acl::WebRequest& asked, io::Deadline deadline) {
  if (asked.authorization.reveal().find_first_of("\r\n") != std::string::npos)
    co_return Error(Code::kInvalid, "the provider's access token has a line break");

  const client::Url url{place.secure ? "https" : "http", place.host, place.port};
  const tls::ClientTls trust{.authority = asked.authority};
  STEPPE_CO_TRY(client::Dialler::Route route, co_await dialler.route(url, trust, deadline));
  http::Target target{std::move(route.addresses), place.authority, std::move(route.handshake)};

  http::Request& request = place.request;
  dialler.address(url, request);
  request.method = asked.form.empty() ? "GET" : "POST";
  request.body = asked.form.reveal();
  request.headers.emplace_back("Accept", "application/json");
  request.headers.emplace_back("User-Agent", std::format("Steppe/{}", program_version()));
  if (!asked.form.empty()) request.headers.emplace_back("Content-Type", "application/x-www-form-urlencoded");
  if (!asked.authorization.empty()) request.headers.emplace_back("Authorization", asked.authorization.reveal());
  http::Client client(loop, network, io::system_rng(), std::move(target), {.body = Bytes::mib(1)});
  co_return co_await client.call(std::move(request), deadline);
}

}  // namespace

io::Task<Result<std::string>> ask_provider(io::Loop& loop, io::Network& network, resolver::CatalogLookup catalog,
                                           acl::WebRequest asked) {
  const io::Deadline deadline = io::Deadline::in(loop, kProviderAnswersWithin);
  const client::Dialler dialler(loop, network, std::move(catalog), client::proxies_of_environment());
  for (int redirects = 0;; ++redirects) {
    STEPPE_CO_TRY(const ProviderPlace place, place_of_provider(asked.url));
    STEPPE_CO_TRY(http::Response response, co_await ask_once(loop, network, dialler, place, asked, deadline));
    if (response.status == 200) co_return std::move(response.body);
    asked.url = redirected(place, asked, response);
    if (asked.url.empty() || redirects == kMostRedirects) co_return provider_refusal(place, response);
  }
}

}  // namespace steppe::providers
