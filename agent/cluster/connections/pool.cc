#include "agent/cluster/connections/pool.h"

#include <algorithm>
#include <format>

#include "agent/cluster/connections/api_routes.h"
#include "agent/cluster/connections/edge_link.h"
#include "agent/cluster/connections/shared_port.h"
#include "agent/endpoint/remote.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/posix_sockets.h"
#include "init/io/resolve.h"

namespace steppe::connections {
namespace {

constexpr io::Backoff::Steps kConnectBackoff{std::chrono::milliseconds(300), std::chrono::seconds(7)};
constexpr io::Backoff::Steps kAboutASecond{std::chrono::milliseconds(1200), std::chrono::milliseconds(1200)};
// When no server has a leader, a client stays this long with each: thousands of handshakes would slow the election.
constexpr Duration kStayWithoutLeader = std::chrono::seconds(15);
constexpr Duration kLastAnswers =
    std::chrono::milliseconds(250);  // among them the one to the call that ended the trust
constexpr Duration kPauseWithoutNode = std::chrono::minutes(1);
constexpr Duration kNodeKnown = std::chrono::seconds(5);
// The API's port is the last resort, also for a link that is too slow for Settings::handshake.
constexpr Duration kSlowHandshake = std::chrono::seconds(45), kSlowDial = std::chrono::seconds(12);
constexpr Duration kLastingConnection = std::chrono::seconds(30);

bool is_edge(const Card& card) { return card.edge_pings != Duration::zero() && card.cluster_id.empty(); }

std::string name_in_log(const ServerAddress& address) {
  return address.host.empty() ? "the servers' API port" : address.text();
}

void shuffle(std::vector<ServerAddress>& addresses, Rng& rng) {
  for (size_t i = addresses.size(); i > 1; --i) std::swap(addresses[i - 1], addresses[rng.below(i)]);
}

// The refused copy of a disk has a node's secret, but names that node no more.
bool gave_up_node(const Pool::Settings& settings) {
  return settings.card.node_id.empty() && !settings.trust.node.keys.own.empty();
}

}  // namespace

// A server that we stay connected to.
struct Pool::Held {
  ServerAddress address;
  ConnectionPtr connection;
  std::stop_source stop;
};

Pool::Pool(io::Loop& loop, io::Network& network, Rng& rng, log::Logger logger, endpoint::Caller& target,
           Settings settings)
    : loop_(loop),
      network_(network),
      rng_(rng),
      logger_(std::move(logger)),
      target_(target),
      settings_(std::move(settings)),
      scope_(loop),
      changed_(loop) {}

Pool::~Pool() { STEPPE_ASSERT(sessions_.empty()); }

void Pool::set_node(std::string node_id, NodeStanding standing) {
  // A server knows a connection by the node that greeted it.
  if (one_ != nullptr && !settings_.card.node_id.empty() && settings_.card.node_id != node_id) one_->session->close({});
  settings_.card.node_id = std::move(node_id);
  settings_.trust.node = std::move(standing);
  worth_dialling_.pulse();
  changed_.pulse();
}

void Pool::renew(tls::Credentials credentials, CertificateRules rules) {
  settings_.credentials = std::move(credentials);
  settings_.trust.certificates = rules;
  if (!gave_up_node(settings_)) worth_dialling_.pulse();
  if (!rules.authority || rules.upgrade_mode) return;
  for (const auto& [number, connection] : std::map(sessions_)) {
    if (!connection->peer.certified) connection->session->close({});
    else if (!settings_.credentials.trusts(connection->peer.root_pin)) connection->session->close(kLastAnswers);
  }
}

void Pool::drop_refused() {
  if (!settings_.trust.admits) return;

  for (const auto& [number, connection] : std::map(sessions_)) {
    if (!settings_.trust.admits(connection->peer).ok()) connection->session->close(kLastAnswers);
  }
}

void Pool::note_turned_away() {
  was_turned_away_ = true;
  turned_away_.pulse();
}

// Each refusal costs a handshake, which adds up on a metered link.
io::Task<void> Pool::pause_before_dialling(io::Backoff& usual, std::stop_token stop) {
  if (std::exchange(redials_, false)) {
    usual.reset();
  } else if (std::exchange(was_turned_away_, false)) {
    const Duration least = gave_up_node(settings_) ? kPauseWithoutNode : Duration::zero();
    (void)co_await worth_dialling_.wait(io::Deadline::in(loop_, std::max(least, after_refusal_.next()), stop));
  } else if (is_edge(settings_.card)) {
    (void)co_await worth_dialling_.wait(io::Deadline::in(loop_, usual.next(), stop));
  } else {
    (void)co_await usual.wait(stop);
  }
}

void Pool::drop_nodes(Duration age, const std::function<bool(const std::string& node_id)>& which) {
  for (const auto& [number, connection] : std::map(sessions_)) {
    const Peer& peer = connection->peer;
    const bool judged = peer.role == endpoint::CertificateRole::kClient && loop_.now() - connection->since > age;
    if (judged && which(peer.card.node_id)) connection->session->close({});
  }
}

Result<io::Address> Pool::listen(const io::Address& at) {
  STEPPE_TRY(std::unique_ptr<io::Listener> listener, network_.listen(at));
  io::Address local = listener->local();
  scope_.spawn(accept(std::move(listener)));
  listens_ = true;
  return local;
}

void Pool::adopt(std::unique_ptr<io::Stream> stream, std::string first_bytes) {
  if (listens_ && !scope_.token().stop_requested()) scope_.spawn(receive(std::move(stream), std::move(first_bytes)));
}

io::Task<void> Pool::accept(std::shared_ptr<io::Listener> listener) {
  while (!scope_.token().stop_requested()) {
    auto stream = co_await listener->accept({.stop = scope_.token()});
    if (stream.ok()) {
      scope_.spawn(receive(*std::move(stream), ""));
      continue;
    }
    if (stream.error().code() == Code::kCancelled) co_return;
    logger_.warn("a connection was not accepted", {{"error", stream.error()}});
    (void)co_await io::sleep_for(loop_, std::chrono::milliseconds(100), scope_.token());
  }
}

io::Task<void> Pool::receive(std::unique_ptr<io::Stream> stream, std::string diverted) {
  const std::string ip = stream->peer().ip;
  size_t& count = from_[ip];
  const bool too_many = settings_.connections_per_address != 0 && count >= settings_.connections_per_address;
  if (too_many) {
    settings_.refused();
    tell(ip, Error(Code::kExhausted,
                   std::format("it has {} connections here already (limits.rpc_max_conns_per_client)", count)));
    co_return;
  }
  ++count;
  ++incoming_;
  const Result<ConnectionPtr> met = co_await let_in(std::move(stream), std::move(diverted));
  if (met.ok()) {
    const Peer& peer = (*met)->peer;
    const bool of_node = !peer.card.node_id.empty() && peer.role != endpoint::CertificateRole::kOtherRegion;
    if (peer.purpose == Purpose::kCalled && of_node) nodes_[peer.card.node_id] = *met;
    changed_.pulse();
    const bool is_node_relay = peer.purpose == Purpose::kRelayCalled && of_node && !peer.false_node;
    co_await (is_node_relay ? carry_relay(relay_key_of_node(peer.card.node_id), *met) : carry(*met));
    changed_.pulse();
  } else if (met.error().code() == Code::kCancelled) {
    // `cluster join` and load balancers only try the port.
    logger_.debug("a connection ended before its handshake", {{"address", ip}});
  } else if (met.error().code() != Code::kExists && !scope_.token().stop_requested()) {
    settings_.refused();
    tell(ip, met.error());
  }
  --incoming_;
  if (--from_[ip] == 0) from_.erase(ip);
}

// A handshake that is cut off starts again from nothing, so the next one gets twice its time. Servers dial each other, so
// both ends learn it. Incoming handshakes do not count: anybody could drag one out.
Duration Pool::handshake_timeout() const {
  return std::max(paced(settings_.handshake), std::min(2 * handshakes_.at(loop_.now()), kSlowHandshake));
}

// `dialled` is the card of the end that did; `called` of the server at the other.
rpc::SessionLimits Pool::limits_between(const Card& dialled, const Card& called, Ours ours) {
  if (is_edge(dialled))
    return edge_limits(dialled.edge_pings, ours == Ours::kCalled ? EdgeEnd::kServer : EdgeEnd::kNode);

  rpc::SessionLimits limits;
  if (!dialled.cluster_id.empty()) {
    // Servers notice each other's silence soon: who asks one that is gone waits for as long.
    const bool near = dialled.region == called.region;
    limits.keepalive = std::chrono::seconds(near ? 1 : 3);
    limits.silence = std::chrono::seconds(near ? 4 : 10);
  } else if (called.pings != Duration::zero()) {
    // The server asks. A node that misses this has found another server before its heartbeat is overdue.
    limits.keepalive = ours == Ours::kCalled ? called.pings : called.pings * 3 / 2;
    limits.silence = called.pings * (ours == Ours::kCalled ? 8 : 4);
  }
  return limits;
}

// A slow client or another region lengthens the timeout of its own connection only. Edge links have their own rules.
rpc::SessionLimits Pool::with_pace(rpc::SessionLimits limits, const Peer& peer, MonoTime handshake_began) {
  if (is_relay(peer.purpose)) return {};  // It is often full, and its round trips say nothing of the others'.
  if (is_edge(settings_.card) || is_edge(peer.card)) return limits;

  limits.pace = &pace_;
  limits.round_trips_set_pace = peer.role == endpoint::CertificateRole::kServer && !peer.card.cluster_id.empty();
  limits.first_round_trip = (loop_.now() - handshake_began) / 2;  // one for TLS, one for the greeting
  return limits;
}

bool Pool::closed_in_order(const Peer& peer) const {
  return std::ranges::any_of(sessions_, [&](const auto& entry) {
    return &entry.second->peer == &peer && entry.second->session->closed_in_order();
  });
}

io::Task<Result<ConnectionPtr>> Pool::let_in(std::unique_ptr<io::Stream> stream, std::string diverted) {
  std::string address = stream->peer().text();
  io::Stream& socket = *stream;
  const bool by_api = !diverted.empty();
  if (by_api) stream = with_first_bytes(std::move(stream), std::move(diverted));

  const MonoTime began = loop_.now();
  const io::Deadline soon = io::Deadline::in(loop_, by_api ? kSlowHandshake : handshake_timeout(), scope_.token());
  STEPPE_CO_TRY(std::unique_ptr<tls::Link> link, co_await settings_.credentials.accept(std::move(stream), soon));
  // Without certificates, a firewall before the RPC port may be all that keeps strangers out.
  if (by_api && !link->peer_certificate().trusted)
    co_return Error(Code::kDenied,
                    "the API's port takes only agents with a certificate of the cluster: use the RPC port");

  settings_.card.clock = loop_.wall();
  STEPPE_CO_TRY(Peer peer, co_await welcome(*link, settings_.card, settings_.trust, soon));
  if (by_api && peer.role != endpoint::CertificateRole::kClient)
    co_return Error(Code::kDenied, "the API's port takes only clients: a server must use the RPC port");
  if (is_edge(peer.card)) io::stop_keepalive(socket);
  if (is_relay(peer.purpose)) io::limit_unsent_bytes(socket);

  const auto side = is_called(peer.purpose) ? rpc::Session::Side::kOpens : rpc::Session::Side::kServes;
  const rpc::SessionLimits limits = with_pace(limits_between(peer.card, settings_.card, Ours::kCalled), peer, began);
  co_return join_up(std::move(link), std::move(peer), std::move(address), Ours::kCalled, side, limits);
}

// Said once for each address until something else is wrong with it, or nothing.
void Pool::tell(const std::string& address, const Error& error) {
  // Without its numbers: a port or a time in it is another one at each try.
  std::string what = error.message();
  std::erase_if(what, [](char c) { return c >= '0' && c <= '9'; });
  if (std::exchange(told_[address], what) == what) return;
  if (told_.size() > 1000) told_.clear();
  logger_.warn("no connection with another agent", {{"address", address}, {"error", error}});
}

ConnectionPtr Pool::join_up(std::unique_ptr<io::Stream> stream, Peer peer, std::string address, Ours ours,
                            rpc::Session::Side side, const rpc::SessionLimits& limits) {
  auto connection = std::make_shared<Connection>();
  connection->peer = std::move(peer);
  connection->address = std::move(address);
  connection->since = loop_.now();
  connection->node = NodeId::parse(connection->peer.card.node_id).value_or(NodeId());
  met_server_ = met_server_ || connection->peer.role > endpoint::CertificateRole::kClient;
  rpc::Session::Serve serve_it;
  if (side == rpc::Session::Side::kServes) {
    // carry() holds the connection for as long as any of its channels is served.
    serve_it = [this, from = connection.get()](std::unique_ptr<rpc::Channel> channel) {
      return serve(*from, std::move(channel));
    };
  }
  connection->session = std::make_shared<rpc::Session>(loop_, std::move(stream), side, limits, std::move(serve_it));
  if (!connection->node.nil() && !is_edge(connection->peer.card)) {
    connection->session->on_heard([this, node = connection->node](MonoTime at) {
      if (node_heard_) node_heard_(node, at);
    });
  }
  if (side == rpc::Session::Side::kServes) return connection;

  if (is_edge(settings_.card))
    connection->caller = make_edge_caller(loop_, connection->session, settings_.card.edge_pings);
  else connection->caller = std::make_shared<endpoint::Remote>(loop_, connection->session);
  if (is_relay(connection->peer.purpose) || connection->peer.role == endpoint::CertificateRole::kOtherRegion)
    return connection;

  const Card& card = connection->peer.card;
  connection->caller = with_relay(std::move(connection->caller),
                                  ours == Ours::kDialled
                                      ? RelayPeer{"server/" + card.server_id, connection->address, connection->session}
                                      : RelayPeer{relay_key_of_node(card.node_id), "", connection->session});
  return connection;
}

io::Task<void> Pool::serve(const Connection& from, std::unique_ptr<rpc::Channel> channel) {
  if (channel->name() == kDoor) {
    take_door(from, std::move(channel));
  } else if (channel->name() == kRelayAsk) {
    if (from.peer.role == endpoint::CertificateRole::kServer)
      co_await offer_relay(from.peer.card.server_id, std::move(channel));
  } else if (const auto raw = raw_.find(channel->name()); raw == raw_.end()) {
    co_await endpoint::serve_call(loop_, target_, {.role = from.peer.role, .address = from.address},
                                  std::move(channel));
  } else if (from.peer.role == endpoint::CertificateRole::kServer) {
    co_await raw->second(from.peer, std::move(channel));
  }
}

io::Task<void> Pool::carry(ConnectionPtr connection) {
  if (scope_.token().stop_requested()) connection->session->close({});
  const uint64_t number = next_session_++;
  sessions_.emplace(number, connection);
  const Error end = co_await connection->session->run();
  sessions_.erase(number);
  forget_ways_over(*connection);
  if (end.code() == Code::kCorrupt) {
    settings_.refused();
    tell(connection->peer.card.name, end);
  }
  logger_.debug("a connection ended",
                {{"address", connection->address}, {"peer", connection->peer.card.name}, {"why", end}});
}

io::Task<Result<ConnectionPtr>> Pool::connect(const ServerAddress& address, Purpose purpose, io::Deadline deadline,
                                              Duration overtime) {
  STEPPE_CO_TRY(std::vector<io::Address> places, co_await look_up(loop_, address, deadline.stop));
  const bool several = places.size() > 1 || address.source != nullptr;
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream,
                co_await io::connect_any(loop_, network_, some_at_random(std::move(places), rng_), deadline));
  const std::string dialled = several ? stream->peer().text() : address.text();
  if (is_edge(settings_.card)) io::stop_keepalive(*stream);

  const MonoTime began = loop_.now();
  deadline.at = deadline.at + overtime;
  auto made = co_await shake_hands(std::move(stream), dialled, purpose, std::move(deadline));
  if (!is_edge(settings_.card)) handshakes_.note(std::min(loop_.now() - began, kSlowHandshake), loop_.now());
  co_return made;
}

io::Task<Result<ConnectionPtr>> Pool::connect_by_api(Purpose purpose, std::stop_token stop) {
  shuffle(api_addresses_, rng_);
  std::vector<ApiRoute> routes = api_routes(api_addresses_);
  const bool edge = is_edge(settings_.card);

  // Whatever answers first may be no server, such as a captive portal.
  std::optional<Error> fault;
  while (true) {
    Result<OpenRoute> open = co_await open_first(loop_, network_, routes, edge ? kSlowDial : settings_.handshake, stop);
    if (!open.ok()) co_return fault.value_or(open.error());

    const io::Deadline deadline = io::Deadline::in(loop_, edge ? kSlowHandshake : handshake_timeout(), stop);
    auto made = co_await shake_hands(std::move(open->stream), open->route.address.text(), purpose, deadline);
    if (made.ok()) link_.way = open->route.proxied ? kByProxy : kByApiPort;
    const bool refused = !made.ok() && (made.error().code() == Code::kDenied || was_turned_away_);
    if (made.ok() || (refused && open->route.proxied)) co_return made;

    // A server's refusal holds for all servers. It may be a portal's certificate, though, so the proxy is still asked.
    if (!fault || fault->code() != Code::kDenied) fault = made.error();
    std::erase_if(routes, [&](const ApiRoute& route) { return route == open->route || (refused && !route.proxied); });
  }
}

io::Task<Result<ConnectionPtr>> Pool::shake_hands(std::unique_ptr<io::Stream> stream, std::string dialled,
                                                  Purpose purpose, io::Deadline deadline) {
  const MonoTime began = loop_.now();
  const io::Address place = stream->peer();
  if (is_relay(purpose)) io::limit_unsent_bytes(*stream);
  if (holds_one_)
    stream = metered(std::move(stream), loop_, link_, is_relay(purpose) ? Metering::kBytes : Metering::kBytesAndPauses);
  auto secured = co_await settings_.credentials.connect(std::move(stream), deadline);
  const bool wrong_dates =
      !secured.ok() && secured.error().code() == Code::kUnavailable && secured.error().sys_errno() == 0;
  if (wrong_dates) was_turned_away_ = true;
  STEPPE_CO_TRY(std::unique_ptr<tls::Link> link, std::move(secured));

  STEPPE_CO_TRY(Peer peer, co_await greet(*link, settings_.card, purpose, settings_.trust, deadline));
  if (peer.role <= endpoint::CertificateRole::kClient)
    co_return Error(Code::kDenied, std::format("{} is no server", peer.card.name));
  peer.purpose = purpose;
  if (holds_one_) note_reached(place);
  met_strict_server_ = met_strict_server_ || (peer.nodes_prove && peer.knows_node);
  const auto side = is_called(purpose) ? rpc::Session::Side::kServes : rpc::Session::Side::kOpens;
  rpc::SessionLimits limits = with_pace(limits_between(settings_.card, peer.card, Ours::kDialled), peer, began);
  if (is_edge(settings_.card) && !is_relay(purpose)) {
    if (purpose == Purpose::kCalls) link_.idle_timeout.note_connected(loop_.now());
    limits = edge_node_limits(settings_.card.edge_pings, link_.idle_timeout.ping_interval());
  }
  co_return join_up(std::move(link), std::move(peer), dialled, Ours::kDialled, side, limits);
}

io::Task<Result<ConnectionPtr>> Pool::connect_in_region(const ServerAddress& address, Purpose purpose,
                                                        std::stop_token stop) {
  const Duration to_connect = paced(settings_.handshake), overtime = handshake_timeout() - to_connect;
  const io::Deadline soon = io::Deadline::in(loop_, to_connect, std::move(stop));
  auto connecting =
      address.host.empty() ? connect_by_api(purpose, soon.stop) : connect(address, purpose, soon, overtime);
  STEPPE_CO_TRY(ConnectionPtr made, co_await std::move(connecting));
  if (made->peer.role == endpoint::CertificateRole::kServer) co_return made;
  co_return Error(Code::kDenied, std::format("it is of region \"{}\", this agent of region \"{}\"",
                                             made->peer.card.region, settings_.card.region));
}

io::Task<Result<ConnectionPtr>> Pool::dial(ServerAddress address, io::Deadline deadline) {
  STEPPE_CO_TRY(ConnectionPtr connection, co_await connect(address, Purpose::kCalls, std::move(deadline)));
  if (scope_.token().stop_requested()) co_return Error(Code::kCancelled, "the agent is stopping");
  scope_.spawn(carry(connection));
  co_await io::yield(loop_);  // it runs now
  co_return connection;
}

void Pool::hold(std::vector<ServerAddress> addresses) {
  std::set<std::string> wanted;
  for (ServerAddress& address : addresses) {
    const std::string text = address.text();
    wanted.insert(text);
    if (held_.contains(text)) continue;
    auto held = std::make_shared<Held>();
    held->address = std::move(address);
    held_[text] = held;
    scope_.spawn(keep(std::move(held)));
  }
  std::erase_if(held_, [&](auto& entry) {
    if (wanted.contains(entry.first)) return false;
    entry.second->stop.request_stop();
    return true;
  });
}

io::Task<void> Pool::keep(std::shared_ptr<Held> held) {
  const std::stop_callback both(scope_.token(), [&] { held->stop.request_stop(); });
  const std::stop_token stop = held->stop.get_token();
  io::Backoff backoff(loop_, rng_, kConnectBackoff);
  while (!stop.stop_requested()) {
    auto made = co_await connect_in_region(held->address, Purpose::kCalls, stop);
    if (stop.stop_requested()) co_return;
    if (made.ok()) {
      backoff.reset();
      told_.erase(held->address.text());
      held->connection = *made;
      const std::stop_callback end(stop, [&] { held->connection->session->close(); });
      changed_.pulse();
      co_await carry(*made);
      changed_.pulse();
      if (stop.stop_requested()) co_return;
      (void)co_await backoff.wait(stop);
      continue;
    }
    if (made.error().code() == Code::kExists) co_return;  // ourselves: nobody to talk to
    if (made.error().code() == Code::kDenied) turned_away_.pulse();
    tell(held->address.text(), made.error());
    (void)co_await backoff.wait(stop);
  }
}

void Pool::hold_one(std::vector<ServerAddress> addresses) {
  const auto is_new = [&](const ServerAddress& address) { return !std::ranges::contains(any_of_, address); };
  if (std::ranges::any_of(addresses, is_new)) worth_dialling_.pulse();

  any_of_.clear();
  for (ServerAddress& address : addresses) {
    if (!std::ranges::contains(any_of_, address)) any_of_.push_back(std::move(address));
  }
  // An order of its own for each client: those of a failed server spread over the others.
  shuffle(any_of_, rng_);
  settings_.card.edge_pings = settings_.edge_pings;
  if (!std::exchange(holds_one_, true)) scope_.spawn(keep_one(scope_.token()));
}

void Pool::try_another_server() {
  if (one_ == nullptr || !one_->session->open_for_use() || any_of_.size() < 2) return;
  const Duration age = loop_.now() - one_->since;
  if (age >= 4 * paced(kStayWithoutLeader)) moves_ = 0;
  if (moves_ >= any_of_.size() && age < paced(kStayWithoutLeader)) return;
  ++moves_;
  logger_.warn("the server has no leader: trying another one", {{"server", one_->peer.card.name}});
  one_->session->close({});
}

bool Pool::hears_server() const {
  if (one_ == nullptr || !one_->session->open_for_use()) return false;
  const Card& own = settings_.card;
  const Duration interval =
      is_edge(own) ? own.edge_pings : limits_between(own, one_->peer.card, Ours::kDialled).keepalive;
  return loop_.now() - one_->session->last_heard() <= interval;
}

void Pool::redial() {
  redials_ = true;
  if (one_ != nullptr) one_->session->close({});
  worth_dialling_.pulse();
}

size_t Pool::release_clients() {
  size_t count = 0;
  for (const auto& [number, connection] : std::map(sessions_)) {
    if (!connection->peer.card.cluster_id.empty()) continue;
    connection->session->close({});
    ++count;
  }
  return count;
}

io::Task<void> Pool::keep_one(std::stop_token stop) {
  size_t failures = 0;
  io::Backoff backoff(loop_, rng_, {kConnectBackoff.first, std::max(kConnectBackoff.max, settings_.edge_pings)});
  // Servers may ask which node this is.
  const io::Deadline known = io::Deadline::in(loop_, kNodeKnown, stop);
  while (settings_.card.node_id.empty()) {
    const Result<> changed = co_await changed_.wait(known);
    if (!changed.ok()) break;
  }
  while (any_of_.empty()) {
    if (!(co_await io::sleep_for(loop_, std::chrono::seconds(5), stop)).ok()) co_return;
  }

  ServerAddress in_turn;
  bool api_next = false;
  std::string cluster_id;  // of the last server
  while (!stop.stop_requested()) {
    // In turn, so the one that has just failed comes last: a dead machine takes seconds to say so.
    const auto last = std::ranges::find(any_of_, in_turn);
    const bool by_api = std::exchange(api_next, false);
    if (!by_api) in_turn = last == any_of_.end() || last + 1 == any_of_.end() ? any_of_.front() : *(last + 1);
    const ServerAddress address = by_api ? ServerAddress() : in_turn;

    auto made = co_await connect_in_region(address, Purpose::kCalls, stop);
    if (stop.stop_requested()) co_return;
    if (made.ok()) {
      const Card& server = (*made)->peer.card;
      // A machine that is a server as needed, or one that waits for others, has no cluster to work for.
      if (server.cluster_id.empty()) {
        made = Error(Code::kUnavailable, std::format("{} is in no cluster", server.name));
      } else if (!cluster_id.empty() && server.cluster_id != cluster_id && failures + 1 < any_of_.size()) {
        made = Error(Code::kUnavailable, std::format("{} is in another cluster: the others come first", server.name));
      }
    }
    if (!made.ok()) {
      tell(name_in_log(address), made.error());
      link_.last_error = made.error().message();
      if (made.error().code() == Code::kDenied) note_turned_away();

      const bool looked_at_all = by_api || ++failures % any_of_.size() == 0;
      const bool has_proxy = std::ranges::any_of(api_routes(api_addresses_), &ApiRoute::proxied);
      api_next = looked_at_all && !by_api && (has_proxy || !was_turned_away_) && !api_addresses_.empty();
      if (looked_at_all && !api_next) co_await pause_before_dialling(backoff, stop);
      continue;
    }

    failures = 0;
    api_next = by_api;
    cluster_id = (*made)->peer.card.cluster_id;
    const MonoTime began = loop_.now();
    co_await work_for(*std::move(made), address, stop);
    // Servers without a leader send their clients away again and again.
    if (!is_edge(settings_.card) || loop_.now() - began >= kLastingConnection) backoff.reset();

    // Servers soon drop an agent that names no node.
    was_turned_away_ = false;
    if (gave_up_node(settings_)) note_turned_away();
    else after_refusal_.reset();
    co_await pause_before_dialling(backoff, stop);
  }
}

void Pool::note_connected(const Connection& server, const ServerAddress& address) {
  const Card& card = server.peer.card;
  told_.erase(name_in_log(address));
  ++link_.connections;
  link_.last_error.clear();
  if (!address.host.empty()) link_.way = kByRpcPort;
  logger_.info(
      "connected to a server",
      {{"server", card.name}, {"address", address.host.empty() ? server.address : address.text()}, {"way", link_.way}});

  if (card.clock.unix_ns != 0) link_.server_epoch_ns = card.clock.unix_ns - loop_.now().ns;
  if (!link_.clock_is_wrong(loop_)) return;
  logger_.warn("this host's clock differs from the server's: set the wrong one, or certificates will be refused",
               {{"ahead_by", format_duration(std::chrono::round<std::chrono::seconds>(link_.clock_offset(loop_)))}});
}

io::Task<void> Pool::work_for(ConnectionPtr server, ServerAddress address, std::stop_token stop) {
  note_connected(*server, address);
  one_ = server;
  std::stop_source with_it;
  const std::stop_callback end(stop, [&] { server->session->close(); });
  io::Scope beside(loop_);
  // To the same server, where the address stands for several.
  one_address_ = address.host.empty() ? address : ServerAddress::parse(server->address, address.port).value_or(address);
  beside.spawn(server->peer.takes_doors ? offer_doors(server, with_it.get_token())
                                        : be_called(one_address_, with_it.get_token()));
  changed_.pulse();
  co_await carry(server);
  if (is_edge(settings_.card)) link_.idle_timeout.note_ended(link_.pauses, loop_.now());
  with_it.request_stop();
  co_await beside.join();
  if (!stop.stop_requested()) logger_.warn("the connection to the server ended", {{"server", server->peer.card.name}});
  one_.reset();
  changed_.pulse();
}

// A second connection with turned roles, for a server that takes no door: an older one, or one that was greeted before this
// node had its id.
io::Task<void> Pool::be_called(ServerAddress address, std::stop_token stop) {
  while (!stop.stop_requested()) {
    if (settings_.card.node_id.empty()) {
      (void)co_await changed_.wait({.stop = stop});
      continue;
    }
    auto made = co_await connect_in_region(address, Purpose::kCalled, stop);
    if (made.ok() && !stop.stop_requested()) {
      const std::stop_callback end(stop, [&] { (*made)->session->close({}); });
      co_await carry(*made);
    }
    (void)co_await io::Backoff(loop_, rng_, kAboutASecond).wait(stop);
  }
}

ConnectionPtr Pool::server(std::string_view server_id) const {
  for (const ConnectionPtr& connection : servers()) {
    if (connection->peer.card.server_id == server_id) return connection;
  }
  return nullptr;
}

std::vector<ConnectionPtr> Pool::servers() const {
  std::vector<ConnectionPtr> out;
  if (one_ != nullptr && one_->session->open_for_use()) out.push_back(one_);
  for (const auto& [address, held] : held_) {
    if (held->connection != nullptr && held->connection->session->open_for_use()) out.push_back(held->connection);
  }
  return out;
}

void Pool::report_nodes_to(NodeHeard heard) {
  node_heard_ = std::move(heard);
  if (!node_heard_) return;

  for (const auto& [number, connection] : sessions_) {
    // A tunnel that this end has just begun has heard nothing yet.
    const bool spoke = connection->session->counters().bytes_in != 0;
    if (spoke && !connection->node.nil()) node_heard_(connection->node, connection->session->last_heard());
  }
}

io::Task<void> Pool::stop() {
  scope_.request_stop();
  for (const auto& [number, connection] : std::map(sessions_)) connection->session->close({});
  co_await scope_.join();
  held_.clear();
  nodes_.clear();
  misplaced_relay_ = {};
}

}  // namespace steppe::connections
