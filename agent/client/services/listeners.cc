#include "agent/client/services/listeners.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "agent/client/containers/name_files.h"
#include "agent/client/context/tick.h"
#include "agent/http/server.h"
#include "agent/services/catalog/dns/message.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/posix_sockets.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// Returns a server of resolv.conf as a socket takes it, with its link by index. It is empty for what is no address.
std::string upstream_address(const std::string& server) {
  const size_t percent = server.find('%');
  const std::string ip = server.substr(0, percent);
  if (!kernel::IpAddress::parse(ip).ok()) return "";
  if (percent == std::string::npos) return server;

  const std::string zone = server.substr(percent + 1);
  const uint64_t index = parse_uint(zone).value_or(::if_nametoindex(zone.c_str()));
  return index == 0 ? "" : ip + "%" + std::to_string(index);
}

using dns::kDnsPort;

constexpr Duration kListenAgain = std::chrono::seconds(5), kLookWhileIdle = std::chrono::seconds(10);

// A watch would otherwise keep its place for as long as it waits.
io::Task<void> stop_at_hang_up(http::ResponseWriter& writer, io::Scope& exchange) {
  if (co_await writer.await_hang_up(exchange.token())) exchange.request_stop();
}

// A request that is under way when the server stops has a moment to finish.
io::Task<void> stop_after_grace(io::Loop& loop, std::stop_token stopping, io::Scope& exchange) {
  io::Event never(loop);
  (void)co_await never.wait({.stop = std::move(stopping)});
  (void)co_await io::sleep_for(loop, std::chrono::seconds(1), exchange.token());
  exchange.request_stop();
}

bool is_wildcard(const std::string& ip) { return ip == "0.0.0.0" || ip == "::"; }

// Without IPv6's link-local ones. Blocks.
std::set<std::string> addresses_of_host(bool ipv6) {
  std::set<std::string> out;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return out;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr == nullptr ? AF_UNSPEC : one->ifa_addr->sa_family;
    if (family != AF_INET && (family != AF_INET6 || !ipv6)) continue;
    std::array<char, NI_MAXHOST> text{};
    const socklen_t size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    const bool named = ::getnameinfo(one->ifa_addr, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0;
    if (named && !std::string_view(text.data()).contains('%')) out.emplace(text.data());
  }
  ::freeifaddrs(all);
  return out;
}

}  // namespace

void Listeners::reserve(const std::string& alloc_id, std::vector<uint16_t> ports) {
  const ServiceSettings& settings = parts_.settings;
  std::erase_if(ports, [&](uint16_t port) {
    return port != kDnsPort && port != settings.dns_port && port != settings.http_port;
  });
  if (ports.empty() ? reserved_.erase(alloc_id) != 0 : reserved_.insert_or_assign(alloc_id, std::move(ports)).second)
    changed_.set();
}

bool Listeners::is_local(const std::string& ip) const { return dns::is_local(dns_settings_.task_subnets, ip); }

bool Listeners::is_reserved(uint16_t port) const {
  return std::ranges::any_of(reserved_,
                             [port](const auto& entry) { return std::ranges::contains(entry.second, port); });
}

std::set<Listeners::Place> Listeners::places_of(uint16_t port) const {
  if (port == 0 || is_reserved(port)) return {};

  std::set<Place> places = {{"127.0.0.1", port}};
  // A datagram from a wildcard socket may leave by another address than its query came to.
  if (!is_wildcard(parts_.settings.bind_address)) places.emplace(parts_.settings.bind_address, port);
  for (const std::string& address : host_addresses_) places.emplace(address, port);
  for (const ContainerHost::BridgeInfo& bridge : bridges_) places.emplace(bridge.gateway, port);
  return places;
}

std::set<Listeners::Place> Listeners::dns_places() const {
  std::set<Place> places = places_of(parts_.settings.dns_port);
  if (!parts_.settings.resolves_for_tasks) return places;

  for (const ContainerHost::BridgeInfo& bridge : bridges_) places.emplace(bridge.gateway, 0);
  if (::geteuid() != 0) return places;

  // Running tasks have no other name server, so a job that takes port 53 gets it only with a redirect in its place.
  const Place redirected{std::string(dns::kHostNetworkAddress), 0};
  if (is_reserved(kDnsPort) || parts_.dns.ports().contains(redirected)) places.insert(redirected);
  if (!is_reserved(kDnsPort)) places.emplace(redirected.ip, kDnsPort);
  return places;
}

io::Task<void> Listeners::answer_http(http::Request& request, http::ResponseWriter& writer, bool strangers) {
  // A neighbour can route to a bridge's address.
  const io::Address from = or_default(io::Address::parse(request.remote));
  http::Response response = http::Response::text(403, "this port answers the node's own tasks only");
  if (strangers || is_local(from.ip.empty() ? request.remote : from.ip)) {
    io::Scope exchange(parts_.loop);
    const bool watches = request.method == "GET" && request.query.has("index");
    std::stop_source waiting;
    const std::stop_callback with_server(writer.stop(), [&waiting] { waiting.request_stop(); });
    const std::stop_callback with_exchange(exchange.token(), [&waiting] { waiting.request_stop(); });
    exchange.spawn(stop_after_grace(parts_.loop, waiting.get_token(), exchange));

    if (watches) exchange.spawn(stop_at_hang_up(writer, exchange));
    if (watches) response = co_await parts_.api.answer(request, waiting.get_token());
    // Programs pause their watch after an error, so one that the agent's end cuts short gets the present state.
    if (!watches || (writer.stop().stop_requested() && response.status >= 400))
      response = co_await parts_.api.answer(request, exchange.token(), consul::Api::Wait::kNever);

    exchange.request_stop();
    co_await exchange.join();
  }

  if (writer.stop().stop_requested()) response.headers.emplace_back("Connection", "close");
  (void)co_await writer.send(std::move(response));
}

io::Task<void> Listeners::serve_http(std::unique_ptr<io::Listener> listener, std::stop_token stop) {
  const std::string own = listener->local().ip;
  const bool strangers = !is_local(own);
  // Each watch of each program on the node is a connection from the same address.
  http::ServerOptions options{
      .limits = {.body = Bytes::kib(513)}, .bodies = Bytes::mib(32), .connections_per_address = 2000};
  options.extra_headers = {{"X-Steppe-Catalog", "built-in"}};
  options.host_names = parts_.settings.host_names;
  std::ranges::move(parts_.api.host_names(), std::back_inserter(options.host_names));
  options.other_names = strangers ? http::OtherNames::kPrivate : http::OtherNames::kNone;
  http::Server server(parts_.loop, parts_.rng, logger_, std::move(options),
                      [this, strangers](http::Request& request, http::ResponseWriter& writer) {
                        return answer_http(request, writer, strangers);
                      });
  server.serve(std::move(listener));
  io::Event never(parts_.loop);
  (void)co_await never.wait({.stop = stop});
  co_await server.stop();
}

void Listeners::note_taken(const Place& place, const Error& error) {
  taken_.insert(place);
  if (!warned_.insert(place).second) return;
  logger_.warn("a port of the service catalogue is taken; service_catalog can move it or turn it off",
               {{"error", error}});
}

io::Task<void> Listeners::settle_http() {
  const std::set<Place> places = stopped_ ? std::set<Place>() : places_of(parts_.settings.http_port);
  for (const auto& [place, scope] : http_) {
    if (!places.contains(place)) scope->request_stop();
  }
  for (const auto& [place, scope] : http_) {
    if (!places.contains(place)) co_await scope->join();
  }
  std::erase_if(http_, [&](const auto& entry) { return !places.contains(entry.first); });

  for (const Place& place : places) {
    if (http_.contains(place) || taken_.contains(place)) continue;
    Result<kernel::Fd> listener = parts_.dns.hold(place);
    if (!listener.ok()) {
      note_taken(place, listener.error());
      continue;
    }

    const auto& scope = http_[place] = std::make_unique<io::Scope>(parts_.loop);
    scope->spawn(serve_http(io::adopt_listener(parts_.loop, listener->release()), scope->token()));
  }
}

io::Task<void> Listeners::settle_dns() {
  DnsProcess& process = parts_.dns;
  const std::set<Place> places = dns_places(), http_places = places_of(parts_.settings.http_port);
  for (auto at = process.ports().begin(); at != process.ports().end();) {
    const std::set<Place>& wanted = at->second.only_held() ? http_places : places;
    const Place place = (at++)->first;
    if (!wanted.contains(place)) process.close(place);
  }
  std::erase_if(redirected_, [&](const Place& place) { return !places.contains(place); });

  for (const Place& place : places) {
    if (process.ports().contains(place) || taken_.contains(place)) continue;
    if (const Result<> opened = process.open(place); !opened.ok()) note_taken(place, opened.error());
  }

  // A name server that runs as a job may forward to this one, so it is never asked.
  const Workload workload = parts_.workload();
  if (workload.has_port_53) dns_settings_.bridge_servers.clear();
  dns_settings_.outlives_agent = workload.any || (!stopped_ && parts_.loop.now() < allocs_known_at_);
  process.configure(dns_settings_);
  co_await process.flush();
}

// A port map of a job on all addresses is looked up after these.
io::Task<void> Listeners::redirect() {
  for (const auto& [place, port] : parts_.dns.ports()) {
    if (place.port != 0 || redirected_.contains(place) || taken_.contains(place)) continue;

    const Result<> done = co_await parts_.containers.redirect(place.ip, kDnsPort, port.number);
    (done.ok() ? redirected_ : taken_).insert(place);
    if (!done.ok() && warned_.insert(place).second)
      logger_.warn("tasks on a bridge cannot resolve services", {{"error", done.error()}});
  }
}

io::Task<void> Listeners::settle() {
  const auto turn = co_await settling_.take();
  const bool first_work = !dns_settings_.outlives_agent && parts_.workload().any;
  if (first_work || parts_.containers.bridges().size() != bridges_.size()) co_await look_at_host();

  co_await settle_http();
  co_await settle_dns();
  if (!stopped_) co_await redirect();
}

std::string Listeners::name_server(const std::string& gateway) const {
  if (parts_.dns.failing()) return "";
  if (!gateway.empty()) return redirected_.contains({gateway, 0}) ? gateway : "";

  const Place on_host{std::string(dns::kHostNetworkAddress), kDnsPort};
  return parts_.dns.ports().contains(on_host) ? on_host.ip : "";
}

io::Task<void> Listeners::look_at_host() {
  bridges_ = parts_.containers.bridges();
  dns::Settings found{.http_port = parts_.settings.http_port, .outlives_agent = dns_settings_.outlives_agent};
  std::vector<std::string> gateways;
  for (const ContainerHost::BridgeInfo& bridge : bridges_) {
    found.task_subnets.push_back(bridge.subnet);
    gateways.push_back(bridge.gateway);
  }

  // With dns_port = 53 the server on a bridge is this one.
  const Workload workload = parts_.workload();
  const bool in_use = workload.any || parts_.dns.adopted();
  if (in_use && !workload.has_port_53 && parts_.settings.dns_port != kDnsPort)
    found.bridge_servers = co_await bridge_servers_.find(gateways);

  const auto text = co_await io::run_blocking(parts_.loop, [] { return kernel::read_host_file("/etc/resolv.conf"); });
  for (const std::string& server : parse_resolv_conf(text.value_or("")).servers) {
    const bool own = server == dns::kHostNetworkAddress || parts_.dns.ports().contains({server, kDnsPort}) ||
                     (std::ranges::contains(gateways, server) && !std::ranges::contains(found.bridge_servers, server));
    if (std::string upstream = upstream_address(server); !own && !upstream.empty())
      found.upstreams.push_back(std::move(upstream));
  }
  dns_settings_ = std::move(found);

  if (const std::string& bound = parts_.settings.bind_address; is_wildcard(bound))
    host_addresses_ = co_await io::run_blocking(parts_.loop, [&bound] { return addresses_of_host(bound == "::"); });
}

io::Task<void> Listeners::start() {
  co_await parts_.dns.adopt();
  if (parts_.dns.adopted()) allocs_known_at_ = parts_.loop.now() + kListenAgain;
  co_await look_at_host();
}

io::Task<void> Listeners::run(std::stop_token stop) {
  io::Scope serving(parts_.loop);
  serving.spawn(parts_.dns.run(serving.token()));

  while (true) {
    changed_.reset();
    co_await settle();
    const bool idle = !dns_settings_.outlives_agent && taken_.empty();
    (void)co_await changed_.wait({next_tick(parts_.loop.now(), idle ? kLookWhileIdle : kListenAgain), stop});
    if (stop.stop_requested()) break;

    const auto turn = co_await settling_.take();
    taken_.clear();
    co_await look_at_host();
  }

  stopped_ = true;
  co_await settle();
  serving.request_stop();
  co_await serving.join();
}

}  // namespace steppe::client
