// Has the Pool's test of a way to its servers that its connection does not take.
#include <algorithm>

#include "agent/cluster/connections/api_routes.h"
#include "agent/cluster/connections/pool.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::connections {
namespace {

constexpr size_t kMaxReachedAddresses = 4;

bool has_name(const ApiRoute& route) { return !route.proxied && !kernel::IpAddress::parse(route.address.host).ok(); }

io::Task<void> stop_after(io::Loop& loop, Duration limit, io::Scope& scope) {
  (void)co_await io::sleep_for(loop, limit, scope.token());
  scope.request_stop();
}

io::Task<void> try_to_resolve(io::Loop& loop, ServerAddress address, size_t& unresolved, std::stop_token stop) {
  const auto found = co_await look_up(loop, std::move(address), std::move(stop));
  if (found.ok()) --unresolved;
}

}  // namespace

void Pool::note_reached(const io::Address& address) {
  const ServerAddress place{.host = address.ip, .port = address.port};
  std::erase(reached_at_, place);
  reached_at_.insert(reached_at_.begin(), place);
  if (reached_at_.size() > kMaxReachedAddresses) reached_at_.pop_back();
}

io::Task<Result<std::unique_ptr<io::Stream>>> Pool::greet_once(std::unique_ptr<io::Stream> stream,
                                                               io::Deadline deadline) {
  STEPPE_CO_TRY(std::unique_ptr<tls::Link> link, co_await settings_.credentials.connect(std::move(stream), deadline));
  STEPPE_CO_TRY_VOID(co_await greet(*link, settings_.card, Purpose::kCalls, settings_.trust, deadline));
  co_return std::unique_ptr<io::Stream>(std::move(link));
}

// Names are looked up over the host's own routes. These may be dead, and while a server is heard they may be metered.
io::Task<Result<>> Pool::probe(io::Network& via, Duration limit, std::stop_token stop) {
  std::vector<ApiRoute> known = api_routes(api_addresses_), routes;
  for (const ServerAddress& address : any_of_) known.push_back({address});
  for (const ServerAddress& address : reached_at_) routes.push_back({address});
  for (const ApiRoute& route : known) {
    if (!std::ranges::contains(routes, route) && !(hears_server() && has_name(route))) routes.push_back(route);
  }

  // A lookup has no deadline of its own.
  io::Scope beside(loop_);
  const std::stop_callback relay(stop, [&] { beside.request_stop(); });
  beside.spawn(stop_after(loop_, limit, beside));

  io::Scope lookups(loop_);
  size_t unresolved = 0;
  for (const ApiRoute& route : routes) {
    if (!reached_at_.empty() || !has_name(route) || route.address.source != nullptr) continue;
    ++unresolved;
    lookups.spawn(try_to_resolve(loop_, route.address, unresolved, beside.token()));
  }

  const Handshake handshake = std::bind_front(&Pool::greet_once, this);
  const Result<OpenRoute> open = co_await open_first(loop_, via, std::move(routes), limit, beside.token(), handshake);
  if (open.ok()) beside.request_stop();
  co_await lookups.join();
  beside.request_stop();
  co_await beside.join();

  if (open.ok()) co_return Result<>();
  co_return Error(unresolved > 0 ? Code::kNotFound : Code::kUnavailable, open.error().message());
}

}  // namespace steppe::connections
