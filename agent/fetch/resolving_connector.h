#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/fetch/http_get.h"
#include "init/base/secret.h"

namespace steppe::client {

// Who stands between this process and the servers that it asks.
struct Proxies {
  std::string http, https;           // "http://HOST:PORT", "https://HOST:PORT"; "": none
  // What is asked directly: "*", a subnet, or with an optional ":PORT" an address, "domain" (and all below it) or
  // ".domain" (only what is below it).
  std::vector<std::string> except;
};
// HTTP_PROXY, HTTPS_PROXY and NO_PROXY, in capitals or not, as Go's net/http reads them: a proxy without a scheme speaks
// HTTP, and loopback is asked directly.
Proxies proxies_of_environment();
// The proxy for this URL; nullopt: none. kInvalid for a proxy that is no URL. Pure.
Result<std::optional<Url>> proxy_for(const Proxies& proxies, const Url& url);

// Resolves names by the agent's catalogue and the C library, goes through a proxy where one is named (CONNECT for https, the whole URL in the request
// otherwise), and speaks TLS. Resolving blocks: for processes that do nothing else and whose time is limited from outside.
class ResolvingConnector final : public Connector {
 public:
  ResolvingConnector(const Clock& clock, io::Network& network, Proxies proxies = {}) : clock_(clock), network_(network), proxies_(std::move(proxies)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> connect(Url url, bool insecure, io::Deadline deadline) override;
  bool whole_url(const Url& url) const override;
  // Certificates in PEM that are trusted beside the machine's.
  void trust(std::string authority) { authority_ = std::move(authority); }
  // A client certificate and its key in PEM, for servers that ask for one.
  void identify(std::string certificate, Secret key) {
    certificate_ = std::move(certificate);
    key_ = std::move(key);
  }

 private:
  io::Task<Result<std::unique_ptr<io::Stream>>> reach(Url url, io::Deadline deadline);

  const Clock& clock_;
  io::Network& network_;
  const Proxies proxies_;
  std::string authority_, certificate_;
  Secret key_;
};

}  // namespace steppe::client
