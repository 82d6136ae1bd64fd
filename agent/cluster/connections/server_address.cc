#include "agent/cluster/connections/server_address.h"

#include <algorithm>

#include "agent/cluster/discover/cloud/cloud.h"
#include "agent/cluster/discover/kept_answer.h"
#include "agent/cluster/discover/neighbours.h"
#include "agent/cluster/discover/program.h"
#include "agent/cluster/discover/srv.h"
#include "agent/lib/resolver/resolver.h"
#include "init/io/epoll_loop.h"
#include "init/io/hang_guard.h"
#include "init/io/resolve.h"
#include "init/io/wait.h"

namespace steppe::connections {

struct ServerAddress::Source {
  const discover::Provider provider;  // the one member that other threads read
  discover::KeptAnswer kept;
  bool asking = false;
  std::string told;
};

namespace {

using ProviderKind = discover::Provider::Kind;
using FoundAddresses = Result<std::vector<io::Address>>;

FoundAddresses find_by_srv(const std::string& name, const Clock& clock, const std::stop_token& stop) {
  const MonoTime end = clock.now() + discover::kLongestSearch;
  STEPPE_TRY(const std::string answer, discover::ask_for_srv(name));
  return discover::srv_addresses(as_bytes(answer), [&](const std::string& host, uint16_t port) -> FoundAddresses {
    if (stop.stop_requested() || clock.now() > end) return Error(Code::kTimeout, "no time is left to resolve " + host);
    return io::resolve(host, port);
  });
}

// (blocks)
FoundAddresses find_now(const ServerAddress& address, const Clock& clock, const std::stop_token& stop) {
  if (address.source == nullptr) return find_by_srv(address.host, clock, stop);
  const discover::Provider& provider = address.source->provider;
  if (provider.kind == ProviderKind::kMdns) return discover::find_neighbours(provider, clock);
  if (provider.kind == ProviderKind::kSrv) return find_by_srv(provider.type, clock, stop);
  return discover::find_in_cloud(provider, address.port, *discover::host_surroundings(clock, stop));
}

// Name servers and cloud APIs may be silent. The search ends by itself, but nobody waits for that after a stop.
io::Task<FoundAddresses> find_on_spare_thread(io::Loop& loop, ServerAddress address, std::stop_token stop) {
  io::HangGuard guard(loop);
  auto work = [address = std::move(address), stop] { return find_now(address, io::system_clock(), stop); };
  co_return co_await guard.run(std::move(work), {.stop = stop});
}

}  // namespace

Result<ServerAddress> ServerAddress::parse(std::string_view text, uint16_t port) {
  if (discover::is_provider(text))
    return Error(Code::kInvalid,
                 "expected a name or an IP address: a provider belongs in retry_join of the configuration");
  STEPPE_TRY(io::HostAddress address, io::HostAddress::parse(text, port));
  return ServerAddress{.host = std::move(address.host), .port = address.port};
}

Result<ServerAddress> ServerAddress::configured(std::string_view text, uint16_t port) {
  if (!discover::is_provider(text)) return parse(text, port);
  STEPPE_TRY(const discover::Provider provider, discover::parse_provider(text));
  return ServerAddress{provider.shown, port, std::make_shared<Source>(Source{.provider = provider})};
}

std::string ServerAddress::text() const { return source != nullptr ? host : io::HostAddress{host, port}.text(); }

io::Task<FoundAddresses> look_up(io::Loop& loop, ServerAddress address, std::stop_token stop, log::Logger logger) {
  // What is an address already needs no thread.
  if (auto literal = io::Address::parse(address.text()); literal.ok()) co_return std::vector<io::Address>{*literal};

  ServerAddress::Source* source = address.source.get();
  if (source == nullptr && !discover::is_srv_name(address.host))
    co_return co_await resolver::resolve(loop, address.host, address.port, {.stop = stop});
  // Neighbours set no limit on questions, and those that start together should meet at once.
  if (source == nullptr || source->provider.kind == ProviderKind::kMdns)
    co_return co_await find_on_spare_thread(loop, address, stop);
  if (source->asking || !source->kept.due(loop.now())) co_return source->kept.answer();
  source->asking = true;
  FoundAddresses found = std::vector<io::Address>();
  if (source->provider.kind == ProviderKind::kProgram)
    found = co_await discover::find_by_program(loop, source->provider, address.port, stop);
  else found = co_await find_on_spare_thread(loop, address, stop);
  source->asking = false;
  if (stop.stop_requested()) co_return found;
  const std::string fault = found.ok() ? "" : found.error().message();
  if (std::exchange(source->told, fault) != fault && !found.ok())
    logger.warn("a provider names no servers", {{"address", address.text()}, {"error", fault}});
  source->kept.keep(std::move(found), loop.now());
  co_return source->kept.answer();
}

std::vector<io::Address> some_at_random(std::vector<io::Address> addresses, Rng& rng) {
  constexpr size_t kTried = 8;
  for (size_t left = addresses.size(); left > 1; --left) std::swap(addresses[left - 1], addresses[rng.below(left)]);
  addresses.resize(std::min(addresses.size(), kTried));
  return addresses;
}

}  // namespace steppe::connections
