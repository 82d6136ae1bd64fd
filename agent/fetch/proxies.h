#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/fetch/artifact_plan.h"

namespace steppe::client {

// Who stands between this process and the servers that it asks.
struct Proxies {
  std::string http, https;           // "http://HOST:PORT", "https://HOST:PORT"; "": none
  // What is asked directly: "*", a subnet, or with an optional ":PORT" an address, "domain" (and all below it) or
  // ".domain" (only what is below it).
  std::vector<std::string> except;
};
// HTTP_PROXY, HTTPS_PROXY and NO_PROXY, in capitals or not, as Go's net/http reads them: a proxy without a scheme speaks
// HTTP, and loopback is asked directly. So are link-local addresses and the names of the catalogue.
Proxies proxies_of_environment();
// The proxy for this URL; nullopt: none. kInvalid for a proxy that is no URL. Pure.
Result<std::optional<Url>> proxy_for(const Proxies& proxies, const Url& url);

}  // namespace steppe::client
