#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "agent/cluster/connections/server_address.h"

// Reaches a server's API port, directly or through the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY name.
namespace steppe::connections {

// Chooses between HTTPS_PROXY and HTTP_PROXY. Either is asked for a tunnel.
enum class Scheme : uint8_t { kHttps, kHttp };

struct ApiRoute {
  ServerAddress address;
  bool proxied = false;
  Scheme scheme = Scheme::kHttps;

  bool operator==(const ApiRoute&) const = default;
};

// The direct routes come first: many hosts have a proxy only for their downloads.
std::vector<ApiRoute> api_routes(const std::vector<ServerAddress>& addresses, Scheme scheme = Scheme::kHttps);

struct OpenRoute {
  ApiRoute route;
  std::unique_ptr<io::Stream> stream;
};

// Makes the server prove itself. A firewall or a captive portal may complete a TCP handshake in its place.
using Handshake =
    std::function<io::Task<Result<std::unique_ptr<io::Stream>>>(std::unique_ptr<io::Stream>, io::Deadline)>;

// Returns the first route that connects and passes `handshake`, if there is one. Each starts half a second after the
// one before it, or when one fails (as in RFC 8305), and has `limit` from then on. The stream sends no TCP keepalives.
// The error names each route's fault.
io::Task<Result<OpenRoute>> open_first(io::Loop& loop, io::Network& network, std::vector<ApiRoute> routes,
                                       Duration limit, std::stop_token stop, Handshake handshake = {});

}  // namespace steppe::connections
