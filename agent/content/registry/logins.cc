// Docker and skopeo send a password only if /v2/ asks for one, and after a Basic challenge they send nothing without one.
// So where the policy `anonymous` may read, /v2/ names a route for bearer tokens, which also serves clients without a login.
#include <format>

#include "agent/content/registry/exchange.h"
#include "init/json/writer.h"

namespace steppe::content {

http::Response ask_for_bearer(const RegistryExchange& exchange, bool has_tls) {
  const bool is_https = has_tls || exchange.header("X-Forwarded-Proto") == "https";
  std::string challenge = "Bearer realm=";
  json::append_quoted(&challenge,
                      std::format("{}://{}{}", is_https ? "https" : "http", exchange.header("Host"), kBearerPath));

  http::Response response = exchange.refuse(kUnauthorized, kHowToLogIn);
  for (auto& [name, value] : response.headers) {
    if (name == "WWW-Authenticate") value = challenge;
  }
  return response;
}

// The bearer token is the caller's own ACL token. Each request that carries it is checked as any other.
http::Response give_bearer(const RegistryExchange& exchange) {
  std::string body = R"({"token":)";
  json::append_quoted(&body, exchange.token.empty() ? kNoLogin : std::string_view(exchange.token.reveal()));
  http::Response response = http::Response::json(body + "}");
  response.headers.emplace_back("Cache-Control", "no-store");
  return response;
}

}  // namespace steppe::content
