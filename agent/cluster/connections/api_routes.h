#pragma once

#include <memory>
#include <vector>

#include "agent/cluster/connections/server_address.h"

// Reaches a server's API port, directly or through the proxy that HTTPS_PROXY and NO_PROXY name.
namespace steppe::connections {

struct ApiRoute {
  ServerAddress address;
  bool proxied = false;

  bool operator==(const ApiRoute&) const = default;
};

// The direct routes come first: many hosts have a proxy only for their downloads.
std::vector<ApiRoute> api_routes(const std::vector<ServerAddress>& addresses);

struct OpenRoute {
  ApiRoute route;
  std::unique_ptr<io::Stream> stream;
};

// Returns the first route that connects. Each starts half a second after the one before it, or when one fails (as in
// RFC 8305), and has `limit` from then on. The stream sends no TCP keepalives. The error names each route's fault.
io::Task<Result<OpenRoute>> open_first(io::Loop& loop, io::Network& network, std::vector<ApiRoute> routes,
                                       Duration limit, std::stop_token stop);

}  // namespace steppe::connections
