#include "agent/cluster/connections/api_routes.h"

#include <algorithm>
#include <optional>

#include "agent/fetch/dialler.h"
#include "init/base/text.h"
#include "init/io/posix_sockets.h"
#include "init/io/resolve.h"
#include "init/io/scope.h"

namespace steppe::connections {
namespace {

constexpr Duration kRouteHeadStart = std::chrono::milliseconds(500);

Url url_of(const ApiRoute& route) {
  return {.scheme = route.scheme == Scheme::kHttps ? "https" : "http",
          .host = route.address.host,
          .port = route.address.port};
}

Result<std::optional<Url>> proxy_of(const ApiRoute& route) {
  return client::proxy_for(client::proxies_of_environment(), url_of(route));
}

std::string fault_of(const ApiRoute& route, const Error& error) {
  if (!route.proxied) return error.message();
  return (route.scheme == Scheme::kHttps ? "through HTTPS_PROXY: " : "through HTTP_PROXY: ") + error.message();
}

class RouteRace {
 public:
  RouteRace(io::Loop& loop, io::Network& network, Handshake handshake)
      : loop_(loop), network_(network), handshake_(std::move(handshake)) {}

  io::Task<Result<OpenRoute>> run(std::vector<ApiRoute> routes, Duration limit, std::stop_token stop) {
    const std::stop_callback relay(stop, [this] { attempts_.request_stop(); });
    for (ApiRoute& route : routes) {
      if (attempts_.token().stop_requested()) break;

      attempts_.spawn(attempt(std::move(route), io::Deadline::in(loop_, limit, attempts_.token())));
      (void)co_await failed_.wait(io::Deadline::in(loop_, kRouteHeadStart, attempts_.token()));
    }
    co_await attempts_.join();

    if (winner_) co_return *std::move(winner_);
    std::ranges::sort(faults_);
    co_return Error(Code::kUnavailable, join(faults_, "; "));
  }

 private:
  client::Dialler::Connecting connect(ServerAddress address, io::Deadline deadline) {
    STEPPE_CO_TRY(std::vector<io::Address> places, co_await look_up(loop_, std::move(address), deadline.stop));
    STEPPE_CO_TRY(auto stream, co_await io::connect_any(loop_, network_, std::move(places), deadline));
    io::stop_keepalive(*stream);
    co_return stream;
  }

  client::Dialler::Connecting open(ApiRoute route, io::Deadline deadline) {
    std::optional<Url> proxy;
    if (route.proxied) {
      STEPPE_CO_TRY(proxy, proxy_of(route));
    }
    if (!proxy) co_return co_await connect(route.address, deadline);

    const ServerAddress first{.host = proxy->host, .port = proxy->port};
    STEPPE_CO_TRY(auto stream, co_await connect(first, deadline));
    co_return co_await client::open_tunnel(url_of(route), *proxy, std::move(stream), deadline);
  }

  io::Task<void> attempt(ApiRoute route, io::Deadline deadline) {
    auto stream = co_await open(route, deadline);
    if (stream.ok() && handshake_) stream = co_await handshake_(*std::move(stream), std::move(deadline));

    if (!stream.ok()) {
      faults_.push_back(fault_of(route, stream.error()));
      failed_.pulse();
    } else if (!winner_) {
      winner_ = OpenRoute{std::move(route), *std::move(stream)};
      attempts_.request_stop();
    }
  }

  io::Loop& loop_;
  io::Network& network_;
  const Handshake handshake_;
  io::Scope attempts_{loop_};
  io::Event failed_{loop_};
  std::optional<OpenRoute> winner_;
  std::vector<std::string> faults_;
};

}  // namespace

std::vector<ApiRoute> api_routes(const std::vector<ServerAddress>& addresses, Scheme scheme) {
  std::vector<ApiRoute> routes;
  routes.reserve(2 * addresses.size());
  for (const ServerAddress& address : addresses) routes.push_back({.address = address, .scheme = scheme});

  // A malformed proxy gets a route too, so that its fault is reported.
  for (const ServerAddress& address : addresses) {
    const ApiRoute proxied{.address = address, .proxied = true, .scheme = scheme};
    if (const auto proxy = proxy_of(proxied); !proxy.ok() || proxy->has_value()) routes.push_back(proxied);
  }
  return routes;
}

io::Task<Result<OpenRoute>> open_first(io::Loop& loop, io::Network& network, std::vector<ApiRoute> routes,
                                       Duration limit, std::stop_token stop, Handshake handshake) {
  RouteRace race(loop, network, std::move(handshake));
  co_return co_await race.run(std::move(routes), limit, std::move(stop));
}

}  // namespace steppe::connections
