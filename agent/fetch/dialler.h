#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/fetch/proxies.h"
#include "agent/lib/resolver/resolver.h"
#include "agent/tls/tls_stream.h"

namespace steppe::client {

// Opens the connections of outgoing requests: it resolves host and service names, passes a proxy, and speaks TLS.
// A URL's scheme is "http", "https", "tcp" or "tcp+tls". Only the first two use a proxy.
class Dialler {
 public:
  using Connecting = io::Task<Result<std::unique_ptr<io::Stream>>>;
  using Resolving = io::Task<Result<std::vector<io::Address>>>;

  // The two halves of connect(), for http::Client.
  struct Route {
    std::vector<io::Address> addresses;  // of the server, or of its proxy
    std::function<Connecting(std::unique_ptr<io::Stream>, io::Deadline)> handshake;  // may be empty
  };

  // Resolves names on the loop.
  Dialler(io::Loop& loop, io::Network& network, resolver::CatalogLookup catalog, Proxies proxies);
  // Blocks while it resolves a name, so it suits a child or a thread that does nothing else. A child asks its agent for
  // the names of services.
  Dialler(const Clock& clock, io::Network& network, Proxies proxies);

  Connecting connect(Url url, tls::ClientTls trust, io::Deadline deadline) const;
  io::Task<Result<Route>> route(Url url, tls::ClientTls trust, io::Deadline deadline) const;

  // Returns the proxy that reads a plain HTTP request. That must name the whole URL (RFC 9112, 3.2.2).
  std::optional<Url> relay_for(const Url& url) const;
  // Adapts an http::Request to such a proxy, if there is one.
  template <class Request>
  void address(const Url& url, Request& request) const;

 private:
  const Clock& clock_;
  io::Network& network_;
  std::function<Resolving(std::string host, uint16_t port, io::Deadline)> resolve_;
  Proxies proxies_;
};

// Turns a connection to `proxy` into one to the host and port of `url`, by CONNECT.
Dialler::Connecting open_tunnel(Url url, Url proxy, std::unique_ptr<io::Stream> stream, io::Deadline deadline);

// Returns the host, with the port unless it is the scheme's default.
std::string host_header(const Url& url);

template <class Request>
void Dialler::address(const Url& url, Request& request) const {
  const std::optional<Url> proxy = relay_for(url);
  if (!proxy) return;

  request.path.insert(0, "http://" + host_header(url));
  if (!proxy->authorization.empty()) request.headers.emplace_back("Proxy-Authorization", proxy->authorization);
}

}  // namespace steppe::client
