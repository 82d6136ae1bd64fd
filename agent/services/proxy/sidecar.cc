#include "agent/services/proxy/sidecar.h"

#include <algorithm>

#include "agent/services/proxy/exposed_request.h"
#include "agent/services/proxy/refused_call.h"
#include "agent/services/proxy/relay.h"
#include "init/base/concat.h"
#include "init/base/text.h"
#include "init/io/posix_sockets.h"
#include "init/json/writer.h"

namespace steppe::proxy {
namespace {

using namespace std::chrono_literals;
using Side = tls::MeshCredentials::Side;

constexpr Duration kDialLimit = 5s, kHandshakeLimit = 10s, kHttpLimit = 1min;
// A caller waits this long for an upstream that has no healthy instance: groups that need each other start together.
constexpr Duration kInstanceWait = 5s;
constexpr Duration kAvoidFor = 10s, kTellAgain = 1min, kAcceptPause = 100ms;
constexpr size_t kMostTries = 3, kMostProblems = 64;

std::string label_value(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

std::string http_answer(std::string_view status, std::string_view body) {
  return concat({"HTTP/1.1 ", status, "\r\nContent-Type: text/plain\r\nContent-Length: ", std::to_string(body.size()),
                 "\r\nConnection: close\r\n\r\n", body});
}

io::Task<Result<ExposedRequest>> receive_request(io::Stream& stream, io::Deadline deadline) {
  std::string received, piece(2048, '\0');
  for (;;) {
    STEPPE_CO_TRY(const size_t count, co_await stream.read(std::as_writable_bytes(std::span(piece)), deadline));
    if (count == 0) co_return Error(Code::kCancelled, "the peer closed the connection");
    received.append(piece, 0, count);
    STEPPE_CO_TRY(std::optional<ExposedRequest> request, read_exposed_request(received));
    if (request) co_return *std::move(request);
  }
}

}  // namespace

Result<> Sidecar::open_ports(const Routes& routes) {
  const auto add = [this](Port::Kind kind, const std::string& address) -> Result<> {
    STEPPE_TRY(const io::Address at, io::Address::parse(address));
    if (!at.unix_path.empty()) return {Code::kInvalid, concat({address, " is no IP address"})};
    STEPPE_TRY(auto listener, network_.listen(at).wrap("open the sidecar's port"));
    ports_.push_back({kind, std::move(listener), address, upstreams_.size()});
    return {};
  };
  STEPPE_TRY_VOID(add(Port::Kind::kPublic, routes.listen));
  for (const Routes::Upstream& upstream : routes.upstreams) {
    STEPPE_TRY_VOID(add(Port::Kind::kUpstream, upstream.listen));
    upstreams_.push_back({upstream.service});
  }
  for (const Routes::ExposedPath& exposed : routes.exposed) {
    const auto same = [&](const Port& port) {
      return port.kind == Port::Kind::kExposed && port.address == exposed.listen;
    };
    if (std::ranges::none_of(ports_, same)) STEPPE_TRY_VOID(add(Port::Kind::kExposed, exposed.listen));
  }
  if (!routes.outbound.empty()) STEPPE_TRY_VOID(add(Port::Kind::kOutbound, routes.outbound));
  return routes.metrics.empty() ? Result<>() : add(Port::Kind::kMetrics, routes.metrics);
}

Result<> Sidecar::set_identity(const Identity& identity) {
  STEPPE_TRY(credentials_,
             tls::MeshCredentials::from_pem(identity.certificate, identity.key.reveal(), identity.authority));
  return {};
}

// Those that stay keep their counts. Open connections keep theirs alive.
void Sidecar::set_virtual_upstreams(const Routes& routes) {
  auto before = std::exchange(virtual_, {});
  for (const Routes::Upstream& listed : routes.virtual_upstreams) {
    const std::pair key(listed.listen, listed.service);
    std::shared_ptr<Upstream>& upstream = virtual_[key] = std::move(before[key]);
    if (!upstream) upstream = std::make_shared<Upstream>(listed.service);

    upstream->denied = listed.denied;
    upstream->balancer.replace(listed);
  }
}

void Sidecar::set_routes(const Routes& routes) {
  routes_ = routes;
  routes_.upstreams.clear();
  routes_.virtual_upstreams.clear();
  set_virtual_upstreams(routes);
  for (size_t i = 0; i < std::min(routes.upstreams.size(), upstreams_.size()); ++i)
    upstreams_[i].balancer.replace(routes.upstreams[i]);
  for (const Caller& caller : callers_) {
    if (!admit(caller.service).ok()) caller.connection->request_stop();
  }
  routes_changed_.pulse();
}

Result<> Sidecar::admit(const std::string& source) const {
  const auto found = routes_.sources.find(lower(source));
  if (found == routes_.sources.end() ? routes_.other_sources : found->second) return {};
  return {Code::kDenied, concat({"intentions do not allow \"", source, "\" to connect to \"", routes_.service,
                                 "\": ", RefusedCall{source, routes_.service}.text()})};
}

void Sidecar::report(const std::string& problem) {
  std::erase_if(told_, [now = loop_.now()](const auto& entry) { return now - entry.second > kTellAgain; });
  if (told_.size() < kMostProblems && told_.emplace(problem, loop_.now()).second) tell_(problem);
}

io::Task<Result<Sidecar::Stream>> Sidecar::dial_local(std::string address, std::stop_token stop) {
  if (address.empty()) co_return Error(Code::kInvalid, concat({"service \"", routes_.service, "\" has no port"}));
  STEPPE_CO_TRY(const io::Address at, io::Address::parse(address));
  if (!at.unix_path.empty()) co_return Error(Code::kInvalid, concat({address, " is no IP address"}));
  Result<Stream> stream = co_await network_.connect(at, io::Deadline::in(loop_, kDialLimit, std::move(stop)));
  if (!stream.ok()) local_.failed += 1;
  co_return std::move(stream).wrap(concat({"service \"", routes_.service, "\" does not take connections"}));
}

io::Task<Result<>> Sidecar::serve_public(Stream stream, io::Scope& connection) {
  const std::string from = stream->peer().ip;
  Result<Link> link =
      co_await credentials_.shake_hands(std::move(stream), Side::kCalled, std::bind_front(&Sidecar::admit, this),
                                        io::Deadline::in(loop_, kHandshakeLimit, connection.token()));
  if (!link.ok()) co_return std::move(link).error().wrap("Refused a connection from " + from);
  const auto caller = callers_.insert(callers_.end(), {(*link)->peer_service(), &connection});
  const Result<Stream> local = co_await dial_local(routes_.local, connection.token());
  if (local.ok()) {
    local_.total += 1;
    local_.active += 1;
    (void)co_await relay(loop_, **local, **link, {local_.received, local_.sent}, connection);
    local_.active -= 1;
  }
  callers_.erase(caller);
  co_return local.ok() ? Result<>() : local.error();
}

io::Task<Result<Sidecar::Link>> Sidecar::dial(const Upstream& upstream, std::string address, std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(loop_, kDialLimit, std::move(stop));
  STEPPE_CO_TRY(const io::Address at, io::Address::parse(address));
  if (!at.unix_path.empty()) co_return Error(Code::kInvalid, "that is no IP address");
  STEPPE_CO_TRY(Stream stream, co_await network_.connect(at, deadline));
  const auto is_wanted = [&upstream](const std::string& service) -> Result<> {
    if (equals_ignoring_case(service, upstream.service)) return {};
    return {Code::kDenied, concat({"its certificate is that of \"", service, "\""})};
  };
  co_return co_await credentials_.shake_hands(std::move(stream), Side::kCaller, is_wanted, deadline);
}

io::Task<Result<>> Sidecar::serve_upstream(Upstream& upstream, Stream stream, io::Scope& connection) {
  const io::Deadline patience = io::Deadline::in(loop_, kInstanceWait, connection.token());
  while (upstream.balancer.size() == 0) {
    const Result<> changed = co_await routes_changed_.wait(patience);
    if (!changed.ok())
      co_return Error(Code::kUnavailable,
                      concat({"Upstream \"", upstream.service, "\" has no healthy instance with a connect block"}));
  }
  for (std::vector<Balancer::Choice> tried; tried.size() < kMostTries;) {
    const Balancer::Choice instance = upstream.balancer.choose(tried, loop_.now());
    if (!instance || connection.token().stop_requested()) break;
    tried.push_back(instance);
    const std::string what = concat({"Upstream \"", upstream.service, "\" at ", instance->address});
    instance->connections += 1;
    const Result<Link> link = co_await dial(upstream, instance->address, connection.token());
    if (!link.ok()) {
      instance->connections -= 1;
      instance->avoided_until = loop_.now() + kAvoidFor;
      upstream.counts.failed += 1;
      report(concat({what, ": ", link.error().message()}));
      continue;
    }
    upstream.counts.total += 1;
    upstream.counts.active += 1;
    const Result<> ended =
        co_await relay(loop_, *stream, **link, {upstream.counts.sent, upstream.counts.received}, connection);
    upstream.counts.active -= 1;
    instance->connections -= 1;
    if (ended.ok() || ended.error().code() != Code::kDenied) break;
    co_return Error(Code::kDenied, concat({what, " refuses \"", routes_.service,
                                           "\": ", RefusedCall{routes_.service, upstream.service}.text(), " (",
                                           ended.error().message(), ")"}));
  }
  co_return Result<>();
}

Result<std::shared_ptr<Sidecar::Upstream>> Sidecar::find_virtual(const std::string& address) const {
  std::shared_ptr<Upstream> found;
  for (auto at = virtual_.lower_bound({address, ""}); at != virtual_.end() && at->first.first == address; ++at) {
    if (found && !found->denied && !at->second->denied) {
      return {Code::kInvalid,
              concat({"The services \"", found->service, "\" and \"", at->second->service,
                      "\" have the same virtual address: rename one, or call them by upstreams blocks"})};
    }
    if (!found || found->denied) found = at->second;
  }

  if (!found) return {Code::kNotFound, concat({"No service with a connect block has the address ", address})};
  if (!found->denied) return found;
  return {Code::kDenied, concat({"Intentions do not allow \"", routes_.service, "\" to connect to \"", found->service,
                                 "\": ", RefusedCall{routes_.service, found->service}.text()})};
}

// DNS may know a new service a moment before this sidecar does.
io::Task<Result<>> Sidecar::serve_outbound(Stream stream, io::Scope& connection) {
  STEPPE_CO_TRY(const io::Address dialled, io::original_destination(*stream));

  const io::Deadline patience = io::Deadline::in(loop_, kInstanceWait, connection.token());
  Result<std::shared_ptr<Upstream>> upstream = find_virtual(dialled.ip);
  while (!upstream.ok() && upstream.error().code() == Code::kNotFound) {
    const Result<> changed = co_await routes_changed_.wait(patience);
    if (!changed.ok()) break;
    upstream = find_virtual(dialled.ip);
  }

  if (!upstream.ok()) co_return upstream.error();
  co_return co_await serve_upstream(**upstream, std::move(stream), connection);
}

// By the names that Envoy has for the same counts, so that a job's scrape settings and dashboards stay.
std::string Sidecar::metrics() const {
  std::string out;
  for (const auto& [name, count] : {std::pair{"total", &Counts::total},
                                    {"active", &Counts::active},
                                    {"connect_fail", &Counts::failed},
                                    {"tx_bytes_total", &Counts::sent},
                                    {"rx_bytes_total", &Counts::received}}) {
    out +=
        concat({"# TYPE envoy_cluster_upstream_cx_", name, " ", count == &Counts::active ? "gauge" : "counter", "\n"});
    std::map<std::string, uint64_t> by_cluster = {{"local_app", local_.*count}};
    for (const Upstream& upstream : upstreams_) by_cluster[upstream.service] += upstream.counts.*count;
    for (const auto& [key, upstream] : virtual_) {
      if (!upstream->denied) by_cluster[upstream->service] += upstream->counts.*count;
    }
    for (const auto& [cluster, value] : by_cluster) {
      out += concat({"envoy_cluster_upstream_cx_", name, "{local_cluster=", label_value(routes_.service),
                     ",envoy_cluster_name=", label_value(cluster), "} ", std::to_string(value), "\n"});
    }
  }
  return out;
}

io::Task<Result<>> Sidecar::serve_http(const Port& port, Stream stream, std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(loop_, kHttpLimit, stop);
  const Result<ExposedRequest> request =
      co_await receive_request(*stream, io::Deadline::in(loop_, kHandshakeLimit, stop));
  std::string answer = http_answer("404 Not Found", "This path is not exposed\n");
  const auto matches = [&](const Routes::ExposedPath& one) {
    return one.listen == port.address && one.path == request->path;
  };
  if (!request.ok()) {
    answer = http_answer("400 Bad Request", request.error().message() + "\n");
  } else if (port.kind == Port::Kind::kMetrics) {
    if (request->path == "/metrics") answer = http_answer("200 OK", metrics());
  } else if (const auto found = std::ranges::find_if(routes_.exposed, matches); found != routes_.exposed.end()) {
    const Result<Stream> local = co_await dial_local(found->local, stop);
    answer = local.ok() ? "" : http_answer("503 Service Unavailable", local.error().message() + "\n");
    if (local.ok() && (co_await (*local)->write(as_bytes(request->text), deadline)).ok())
      (void)co_await copy_stream(loop_, **local, *stream, local_.received, deadline);
  }
  (void)co_await stream->write(as_bytes(answer), deadline);
  co_return Result<>();
}

io::Task<void> Sidecar::serve(const Port& port, Stream stream, std::stop_token stop) {
  io::Scope connection(loop_);
  const std::stop_callback pass_on(stop, [&connection] { connection.request_stop(); });
  Result<> served;
  connections_ += 1;
  if (connections_ > kMostConnections)
    served = Error(Code::kExhausted, concat({"Refused a connection: ", std::to_string(kMostConnections), " are open"}));
  else if (port.kind == Port::Kind::kPublic) served = co_await serve_public(std::move(stream), connection);
  else if (port.kind == Port::Kind::kOutbound) served = co_await serve_outbound(std::move(stream), connection);
  else if (port.kind == Port::Kind::kUpstream)
    served = co_await serve_upstream(upstreams_[port.upstream], std::move(stream), connection);
  else served = co_await serve_http(port, std::move(stream), stop);
  connections_ -= 1;
  if (!served.ok() && served.error().code() != Code::kCancelled && !stop.stop_requested())
    report(served.error().message());
}

io::Task<void> Sidecar::accept_all(const Port& port, io::Scope& scope) {
  while (!scope.token().stop_requested()) {
    Result<Stream> stream = co_await port.listener->accept({.stop = scope.token()});
    if (stream.ok()) {
      scope.spawn(serve(port, *std::move(stream), scope.token()));
      co_await io::yield(loop_);
    } else if (!scope.token().stop_requested()) {
      report(concat({"Port ", port.address, ": ", stream.error().message()}));
      (void)co_await io::sleep_for(loop_, kAcceptPause, scope.token());
    }
  }
}

io::Task<void> Sidecar::run(std::stop_token stop) {
  io::Scope scope(loop_);
  const std::stop_callback pass_on(stop, [&scope] { scope.request_stop(); });
  for (const Port& port : ports_) scope.spawn(accept_all(port, scope));
  co_await scope.join();
}

}  // namespace steppe::proxy
