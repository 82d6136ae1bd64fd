#include "agent/client/services/listeners.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "agent/catalog/dns/server.h"
#include "agent/client/containers/name_files.h"
#include "agent/http/server.h"
#include "init/base/or_default.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr const char* kHostNameServer = "127.0.0.86";
constexpr uint16_t kDnsPort = 53;
constexpr Duration kListenAgain = std::chrono::seconds(5), kCatalogPatience = std::chrono::seconds(2);

io::Task<void> serve_dns(std::unique_ptr<dns::Server> server, std::stop_token stop) {
  co_await server->run(std::move(stop));
}

io::Task<void> wait_for_copy(io::Loop& loop, catalog::NodeCopy& copy, std::stop_token stop) {
  (void)co_await copy.wait_ready(io::Deadline::in(loop, kCatalogPatience, std::move(stop)));
}

// A watch would otherwise keep its place for as long as it waits.
io::Task<void> stop_at_hang_up(http::ResponseWriter& writer, io::Scope& exchange) {
  if (co_await writer.await_hang_up(exchange.token())) exchange.request_stop();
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

bool Listeners::is_local(const std::string& ip) const {
  if (ip.starts_with("127.") || ip == "::1" || ip.starts_with("::ffff:127.")) return true;
  const kernel::IpAddress address = or_default(kernel::IpAddress::parse(ip.starts_with("::ffff:") ? ip.substr(7) : ip));
  return std::ranges::any_of(bridges_, [&](const auto& bridge) { return bridge.subnet.contains(address); });
}

std::set<Listeners::Place> Listeners::wanted() const {
  const ServiceSettings& settings = parts_.settings;
  std::set<std::string> addresses = {settings.bind_address, "127.0.0.1"};
  std::set<Place> out;
  for (const ContainerHost::BridgeInfo& bridge : bridges_) {
    addresses.insert(bridge.gateway);
    if (settings.resolves_for_tasks) out.emplace(Kind::kTaskDns, bridge.gateway, 0);
  }
  if (settings.resolves_for_tasks && ::geteuid() == 0) out.emplace(Kind::kTaskDns, kHostNameServer, kDnsPort);
  // A datagram from a wildcard socket may leave by another address than its query came to.
  if (is_wildcard(settings.bind_address)) addresses.erase(settings.bind_address);
  addresses.insert(host_addresses_.begin(), host_addresses_.end());
  for (const std::string& address : addresses) {
    if (settings.dns_port != 0) out.emplace(Kind::kDns, address, settings.dns_port);
    if (settings.http_port != 0) out.emplace(Kind::kHttp, address, settings.http_port);
  }
  std::erase_if(out, [&](const Place& place) {
    const auto has_it = [&](const auto& entry) { return std::ranges::contains(entry.second, std::get<2>(place)); };
    return stopped_ || std::ranges::any_of(reserved_, has_it);
  });
  return out;
}

io::Task<void> Listeners::answer_http(http::Request& request, http::ResponseWriter& writer, bool strangers) {
  // A neighbour can route to a bridge's address.
  const io::Address from = or_default(io::Address::parse(request.remote));
  http::Response response = http::Response::text(403, "this port answers the node's own tasks only");
  if (strangers || is_local(from.ip.empty() ? request.remote : from.ip)) {
    io::Scope exchange(parts_.loop);
    const std::stop_callback relay(writer.stop(), [&exchange] { exchange.request_stop(); });
    if (request.method == "GET" && request.query.has("index")) exchange.spawn(stop_at_hang_up(writer, exchange));
    response = co_await parts_.api.answer(request, exchange.token());
    exchange.request_stop();
    co_await exchange.join();
  }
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

Result<> Listeners::open(const Place& place, Open& into) {
  const auto& [kind, ip, port] = place;
  const io::Address at{.ip = ip, .port = port};
  if (kind == Kind::kHttp) {
    STEPPE_TRY(auto listener, parts_.network.listen(at));
    into.scope = std::make_unique<io::Scope>(parts_.loop);
    into.scope->spawn(serve_http(std::move(listener), into.stop.get_token()));
    return {};
  }
  dns::Server::Sources sources{
      .catalog = [this] { return parts_.copy.get() != nullptr ? parts_.copy.get() : parts_.copy_file.recalled(); },
      .wait_for_catalog =
          [this](std::stop_token stop) { return wait_for_copy(parts_.loop, parts_.copy, std::move(stop)); },
      .upstreams = [this] { return upstreams_; },
      .is_local = [this](const std::string& from) { return is_local(from); },
      .answers_strangers = !is_local(ip),
      .own_address = ip == kHostNameServer ? "127.0.0.1" : ip,
      .http_port = parts_.settings.http_port};
  STEPPE_TRY(auto server, dns::Server::open(parts_.loop, parts_.network, parts_.rng, at, std::move(sources)));
  into.port = server->port();
  into.scope = std::make_unique<io::Scope>(parts_.loop);
  into.scope->spawn(serve_dns(std::move(server), into.stop.get_token()));
  return {};
}

// A port map of a job on all addresses is looked up after these.
io::Task<void> Listeners::redirect() {
  for (const auto& [place, one] : open_) {
    if (std::get<0>(place) != Kind::kTaskDns || std::get<2>(place) != 0 || !one.scope) continue;
    const Result<> done = co_await parts_.containers.redirect(std::get<1>(place), kDnsPort, one.port);
    if (!done.ok()) logger_.warn("tasks on a bridge cannot resolve services", {{"error", done.error()}});
  }
}

io::Task<void> Listeners::settle() {
  const auto turn = co_await settling_.take();
  bridges_ = parts_.containers.bridges();
  const std::set<Place> places = wanted();
  bool changed = false;
  for (auto at = open_.begin(); at != open_.end();) {
    if (places.contains(at->first)) {
      ++at;
      continue;
    }
    at->second.stop.request_stop();
    if (at->second.scope) co_await at->second.scope->join();
    at = open_.erase(at);
    changed = true;
  }
  for (const Place& place : places) {
    if (open_.contains(place)) continue;
    const Result<> opened = open(place, open_[place]);
    changed = changed || opened.ok();
    if (opened.ok() || !warned_.insert(place).second) continue;
    logger_.warn("a port of the service catalogue is taken; service_catalog can move it or turn it off",
                 {{"error", opened.error()}});
  }
  if (changed && !bridges_.empty() && !stopped_) co_await redirect();
}

std::string Listeners::name_server(const std::string& gateway) const {
  const auto found = open_.find(gateway.empty() ? Place{Kind::kTaskDns, kHostNameServer, kDnsPort}
                                                : Place{Kind::kTaskDns, gateway, 0});
  return found != open_.end() && found->second.scope ? std::get<1>(found->first) : "";
}

io::Task<void> Listeners::look_at_host() {
  const auto text = co_await io::run_blocking(parts_.loop, [] { return kernel::read_host_file("/etc/resolv.conf"); });
  if (const std::string& bound = parts_.settings.bind_address; is_wildcard(bound))
    host_addresses_ = co_await io::run_blocking(parts_.loop, [&bound] { return addresses_of_host(bound == "::"); });
  upstreams_.clear();
  for (const std::string& server : parse_resolv_conf(text.value_or("")).servers) {
    const bool own =
        server == kHostNameServer || std::ranges::contains(bridges_, server, &ContainerHost::BridgeInfo::gateway);
    if (!own && kernel::IpAddress::parse(server).ok()) upstreams_.push_back({.ip = server, .port = kDnsPort});
  }
}

io::Task<void> Listeners::run(std::stop_token stop) {
  while (!stop.stop_requested()) {
    co_await look_at_host();
    {
      const auto turn = co_await settling_.take();
      std::erase_if(open_, [](const auto& entry) { return !entry.second.scope; });
    }
    changed_.reset();
    co_await settle();
    (void)co_await changed_.wait(io::Deadline::in(parts_.loop, kListenAgain, stop));
  }
  stopped_ = true;
  co_await settle();
}

}  // namespace steppe::client
