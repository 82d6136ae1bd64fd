#include "agent/services/providers/provider_link.h"

#include <format>

#include "agent/acl/jwt.h"
#include "agent/fetch/dialler.h"
#include "agent/http/client.h"
#include "agent/lib/resolver/resolver.h"
#include "agent/lib/url/url.h"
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

Result<http::Request> request_to(const Url& url) {
  if (!url.authorization.empty()) return Error(Code::kInvalid, "a provider's URL has no user or password");

  http::Request request{.path = std::string(url.path())};
  if (url.target.contains('?')) {
    STEPPE_TRY(request.query, http::Query::parse(url.target.substr(url.path().size() + 1)));
  }
  return request;
}

// Of the body only OAuth's own two fields are told (RFC 6749, 5.2).
Error provider_refusal(const Url& url, const http::Response& response) {
  std::string text = std::format("{} answers {} for {}", url.host, response.status, url.path());
  schema::Value body;
  if (!schema::read_json(response.body, &body).ok()) body.Clear();
  for (const char* field : {"error", "error_description"}) {
    if (const std::string& said = acl::member(body, field).text(); !said.empty())
      text += ": " + to_utf8(said.substr(0, kLongestReason));
  }
  return {Code::kUnavailable, std::move(text)};
}

// Where a redirect leads, if it is followed. Credentials stay with the host that they were meant for.
std::optional<Url> redirected(const Url& from, const acl::WebRequest& asked, const http::Response& response) {
  const std::string* location = http::find_header(response.headers, "Location");
  if (response.status / 100 != 3 || location == nullptr || !asked.form.empty()) return std::nullopt;

  const Result<Url> to = from.resolve(*location);
  if (!to.ok() || (from.scheme == "https" && to->scheme != "https")) return std::nullopt;
  if (!asked.authorization.empty() && to->authority != from.authority) return std::nullopt;
  return *to;
}

io::Task<Result<http::Response>> ask_once(io::Loop& loop, io::Network& network, const client::Dialler& dialler, Url url,
                                          const acl::WebRequest& asked, io::Deadline deadline) {
  if (asked.authorization.reveal().find_first_of("\r\n") != std::string::npos)
    co_return Error(Code::kInvalid, "the provider's access token has a line break");

  STEPPE_CO_TRY(http::Request request, request_to(url));
  const tls::ClientTls trust{.authority = asked.authority};
  STEPPE_CO_TRY(client::Dialler::Route route, co_await dialler.route(url, trust, deadline));
  http::Target target{std::move(route.addresses), url.authority, std::move(route.handshake)};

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
  STEPPE_CO_TRY(Url url, Url::parse(asked.url).wrap("the provider's URL"));
  for (int redirects = 0;; ++redirects) {
    STEPPE_CO_TRY(http::Response response, co_await ask_once(loop, network, dialler, url, asked, deadline));
    if (response.status == 200) co_return std::move(response.body);

    const std::optional<Url> next = redirected(url, asked, response);
    if (!next || redirects == kMostRedirects) co_return provider_refusal(url, response);
    url = *next;
  }
}

}  // namespace steppe::providers
