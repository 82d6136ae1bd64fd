#include "agent/cli/core/agent_route.h"

#include <algorithm>

#include "agent/cluster/connections/api_routes.h"
#include "init/io/resolve.h"

namespace steppe::cli {
namespace {

constexpr Duration kRouteLimit = std::chrono::seconds(10);

io::Task<Result<std::unique_ptr<io::Stream>>> open_route(Context& context, io::Network& network,
                                                         std::vector<connections::ApiRoute> routes,
                                                         connections::Handshake handshake, io::Deadline deadline) {
  const Duration limit = std::min(deadline.at, context.loop().now() + kRouteLimit) - context.loop().now();
  STEPPE_CO_TRY(connections::OpenRoute open,
                co_await connections::open_first(context.loop(), network, std::move(routes), limit, deadline.stop,
                                                 std::move(handshake)));
  co_return std::move(open.stream);
}

}  // namespace

Result<> route_to_agent(Context& context, io::Network& network, const io::HostAddress& place, http::Target& target) {
  const auto scheme = target.secure ? connections::Scheme::kHttps : connections::Scheme::kHttp;
  std::vector<connections::ApiRoute> routes =
      connections::api_routes({{.host = place.host, .port = place.port}}, scheme);
  if (routes.size() == 1) {
    STEPPE_TRY(target.addresses, io::resolve(place.host, place.port));
    return {};
  }

  target.connect = std::bind_front(open_route, std::ref(context), std::ref(network), std::move(routes),
                                   std::exchange(target.secure, {}));
  return {};
}

}  // namespace steppe::cli
