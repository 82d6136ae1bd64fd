#include "agent/mesh/mesh.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/remote.h"
#include "init/base/assert.h"
#include "init/io/resolve.h"

namespace steppe::mesh {
namespace {

// Between two tries to reach a server: doubled from the first to the last, each with up to half as much again at random, so
// that what comes back is not stormed by all at once.
constexpr Duration kFirstPause = std::chrono::milliseconds(200);
constexpr Duration kLongestPause = std::chrono::seconds(5);
constexpr Duration kNodeKnown = std::chrono::seconds(5);

Duration pause_after(int failures, Rng& rng) {
  const Duration base = std::min(kLongestPause, kFirstPause * (1 << std::min(failures, 6)));
  return base + Duration(static_cast<int64_t>(rng.below(static_cast<uint64_t>(base.count()) / 2 + 1)));
}

// Servers notice each other's silence soon: who asks one that is gone waits for as long.
constexpr rpc::SessionLimits between_servers() {
  rpc::SessionLimits limits;
  limits.keepalive = std::chrono::seconds(1);
  limits.silence = std::chrono::seconds(4);
  return limits;
}

}  // namespace

// A server that we stay connected to.
struct Mesh::Held {
  ServerAddress address;
  ConnectionPtr connection;
  std::stop_source stop;
};

Mesh::Mesh(io::Loop& loop, io::Network& network, Rng& rng, log::Logger logger, endpoint::Caller& target,
           Settings settings)
    : loop_(loop),
      network_(network),
      rng_(rng),
      logger_(std::move(logger)),
      target_(target),
      settings_(std::move(settings)),
      scope_(loop),
      changed_(loop) {}

Mesh::~Mesh() { STEPPE_ASSERT(sessions_.empty()); }

void Mesh::set_node(std::string node_id, NodeStanding standing) {
  settings_.card.node_id = std::move(node_id);
  settings_.trust.node = std::move(standing);
  changed_.pulse();
}

void Mesh::drop_nodes(Duration age, const std::function<bool(const std::string& node_id)>& which) {
  for (const auto& [number, connection] : std::map(sessions_)) {
    const Peer& peer = connection->peer;
    const bool judged = peer.role == endpoint::CertificateRole::kClient && loop_.now() - connection->since > age;
    if (judged && which(peer.card.node_id)) connection->session->close({});
  }
}

Result<io::Address> Mesh::listen(const io::Address& at) {
  STEPPE_TRY(std::unique_ptr<io::Listener> listener, network_.listen(at));
  const io::Address local = listener->local();
  scope_.spawn(accept(std::move(listener)));
  return local;
}

io::Task<void> Mesh::accept(std::shared_ptr<io::Listener> listener) {
  while (!scope_.token().stop_requested()) {
    auto stream = co_await listener->accept({.stop = scope_.token()});
    if (stream.ok()) {
      scope_.spawn(receive(*std::move(stream)));
      continue;
    }
    if (stream.error().code() == Code::kCancelled) co_return;
    logger_.warn("a connection was not taken", {{"error", stream.error()}});
    (void)co_await io::sleep_for(loop_, std::chrono::milliseconds(100), scope_.token());
  }
}

io::Task<void> Mesh::receive(std::unique_ptr<io::Stream> stream) {
  const std::string address = stream->peer().text();
  const std::string ip = stream->peer().ip;
  size_t& count = from_[ip];
  const bool too_many = settings_.connections_per_address != 0 && count >= settings_.connections_per_address;
  if (too_many) {
    tell(ip, Error(Code::kExhausted,
                   std::format("it has {} connections here already (limits.rpc_max_conns_per_client)", count)));
    co_return;
  }
  ++count;
  ++incoming_;
  const io::Deadline soon = io::Deadline::in(loop_, settings_.handshake, scope_.token());
  Result<ConnectionPtr> met = Error(Code::kIo, "");
  if (auto link = co_await settings_.credentials.accept(std::move(stream), soon); !link.ok()) {
    met = link.error();
  } else if (auto peer = co_await welcome(**link, settings_.card, settings_.trust, soon); !peer.ok()) {
    met = peer.error();
  } else {
    const bool we_open = peer->purpose == Purpose::kCalled;
    met = join_up(*std::move(link), *std::move(peer), address, we_open);
  }
  if (met.ok()) {
    const ConnectionPtr connection = *met;
    const std::string node = connection->peer.purpose == Purpose::kCalled ? connection->peer.card.node_id : "";
    if (!node.empty()) nodes_[node] = connection;
    changed_.pulse();
    co_await carry(connection);
    if (const auto at = nodes_.find(node); at != nodes_.end() && at->second == connection) nodes_.erase(at);
    changed_.pulse();
  } else if (met.error().code() != Code::kExists && !scope_.token().stop_requested()) {
    tell(ip, met.error());
  }
  --incoming_;
  if (--from_[ip] == 0) from_.erase(ip);
}

// Said once for each address until something else is wrong with it, or nothing.
void Mesh::tell(const std::string& address, const Error& error) {
  std::string& last = told_[address];
  if (last == error.message()) return;
  last = error.message();
  if (told_.size() > 1000) told_.clear();
  logger_.warn("no connection with another agent", {{"address", address}, {"error", error}});
}

ConnectionPtr Mesh::join_up(std::unique_ptr<tls::Link> link, Peer peer, std::string address, bool we_open) {
  auto connection = std::make_shared<Connection>();
  connection->peer = std::move(peer);
  connection->address = std::move(address);
  connection->since = loop_.now();
  met_server_ = met_server_ || connection->peer.role == endpoint::CertificateRole::kServer;
  const bool both_serve = !settings_.card.server_id.empty() && !connection->peer.card.server_id.empty();
  rpc::Session::Serve serve_it;
  if (!we_open) {
    auto who = std::make_shared<const Peer>(connection->peer);
    serve_it = [this, who, from = connection->address](std::unique_ptr<rpc::Channel> channel) {
      return serve(who, from, std::move(channel));
    };
  }
  const auto side = we_open ? rpc::Session::Side::kOpens : rpc::Session::Side::kServes;
  connection->session = std::make_shared<rpc::Session>(
      loop_, std::move(link), side, both_serve ? between_servers() : rpc::SessionLimits{}, std::move(serve_it));
  if (we_open) connection->caller = std::make_shared<endpoint::Remote>(loop_, connection->session);
  return connection;
}

io::Task<void> Mesh::serve(std::shared_ptr<const Peer> peer, std::string address,
                           std::unique_ptr<rpc::Channel> channel) {
  if (const auto raw = raw_.find(channel->name()); raw != raw_.end()) {
    if (peer->role == endpoint::CertificateRole::kServer) co_await raw->second(*peer, std::move(channel));
    co_return;
  }
  endpoint::Peer caller{.role = peer->role, .address = std::move(address)};
  co_await endpoint::serve_call(loop_, target_, std::move(caller), std::move(channel));
}

io::Task<void> Mesh::carry(ConnectionPtr connection) {
  if (scope_.token().stop_requested()) co_return;
  const uint64_t number = next_session_++;
  sessions_.emplace(number, connection);
  const Error end = co_await connection->session->run();
  sessions_.erase(number);
  logger_.debug("a connection ended",
                {{"address", connection->address}, {"peer", connection->peer.card.name}, {"why", end}});
}

io::Task<Result<ConnectionPtr>> Mesh::connect(const ServerAddress& address, Purpose purpose, io::Deadline deadline) {
  STEPPE_CO_TRY(std::vector<io::Address> places, co_await look_up(loop_, address, deadline.stop));
  const bool several = places.size() > 1 || address.source != nullptr;
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream,
                co_await io::connect_any(loop_, network_, some_at_random(std::move(places), rng_), deadline));
  const std::string dialled = several ? stream->peer().text() : address.text();
  STEPPE_CO_TRY(std::unique_ptr<tls::Link> link, co_await settings_.credentials.connect(std::move(stream), deadline));
  STEPPE_CO_TRY(Peer peer, co_await greet(*link, settings_.card, purpose, settings_.trust, deadline));
  if (peer.role != endpoint::CertificateRole::kServer)
    co_return Error(Code::kDenied, std::format("{} is no server", peer.card.name));
  peer.purpose = purpose;
  met_strict_server_ = met_strict_server_ || (peer.nodes_prove && peer.knows_node);
  co_return join_up(std::move(link), std::move(peer), dialled, purpose == Purpose::kCalls);
}

io::Task<Result<ConnectionPtr>> Mesh::dial(ServerAddress address, io::Deadline deadline) {
  STEPPE_CO_TRY(ConnectionPtr connection, co_await connect(address, Purpose::kCalls, std::move(deadline)));
  if (scope_.token().stop_requested()) co_return Error(Code::kCancelled, "the agent is stopping");
  scope_.spawn(carry(connection));
  co_await io::yield(loop_);  // it runs now
  co_return connection;
}

void Mesh::hold(std::vector<ServerAddress> addresses) {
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

io::Task<void> Mesh::keep(std::shared_ptr<Held> held) {
  const std::stop_callback both(scope_.token(), [&] { held->stop.request_stop(); });
  const std::stop_token stop = held->stop.get_token();
  int failures = 0;
  while (!stop.stop_requested()) {
    auto made = co_await connect(held->address, Purpose::kCalls, io::Deadline::in(loop_, settings_.handshake, stop));
    if (stop.stop_requested()) co_return;
    if (made.ok()) {
      failures = 0;
      told_.erase(held->address.text());
      held->connection = *made;
      const std::stop_callback end(stop, [&] { held->connection->session->close(); });
      changed_.pulse();
      co_await carry(*made);
      changed_.pulse();
      if (stop.stop_requested()) co_return;
      (void)co_await io::sleep_for(loop_, pause_after(0, rng_), stop);
      continue;
    }
    if (made.error().code() == Code::kExists) co_return;  // ourselves: nobody to talk to
    tell(held->address.text(), made.error());
    (void)co_await io::sleep_for(loop_, pause_after(failures++, rng_), stop);
  }
}

void Mesh::hold_one(std::vector<ServerAddress> addresses) {
  any_of_ = std::move(addresses);
  if (!std::exchange(holds_one_, true)) scope_.spawn(keep_one(scope_.token()));
}

io::Task<void> Mesh::keep_one(std::stop_token stop) {
  int failures = 0;
  // Servers may ask which node this is.
  const io::Deadline known = io::Deadline::in(loop_, kNodeKnown, stop);
  while (settings_.card.node_id.empty()) {
    const Result<> changed = co_await changed_.wait(known);
    if (!changed.ok()) break;
  }
  while (!stop.stop_requested()) {
    const ServerAddress address = any_of_[rng_.below(any_of_.size())];
    auto made = co_await connect(address, Purpose::kCalls, io::Deadline::in(loop_, settings_.handshake, stop));
    if (stop.stop_requested()) co_return;
    // A machine that is a server as needed, or one that waits for others, has no cluster to work for.
    if (made.ok() && (*made)->peer.card.cluster_id.empty()) {
      made = Error(Code::kUnavailable, std::format("{} is in no cluster", (*made)->peer.card.name));
    }
    if (!made.ok()) {
      tell(address.text(), made.error());
      const bool looked_at_all = ++failures % static_cast<int>(any_of_.size()) == 0;
      if (looked_at_all) (void)co_await io::sleep_for(loop_, pause_after(failures, rng_), stop);
      continue;
    }
    failures = 0;
    told_.erase(address.text());
    logger_.info("connected to a server", {{"server", (*made)->peer.card.name}, {"address", address.text()}});
    one_ = *made;
    std::stop_source with_it;
    const std::stop_callback end(stop, [&] { (*made)->session->close(); });
    io::Scope beside(loop_);
    // To the same server, where the address stands for several.
    beside.spawn(
        be_called(ServerAddress::parse((*made)->address, address.port).value_or(address), with_it.get_token()));
    changed_.pulse();
    co_await carry(*made);
    with_it.request_stop();
    co_await beside.join();
    if (!stop.stop_requested()) logger_.warn("the connection to the server ended", {{"server", one_->peer.card.name}});
    one_.reset();
    changed_.pulse();
  }
}

// The way by which servers reach this node's files, logs and tasks, wherever it stands.
io::Task<void> Mesh::be_called(ServerAddress address, std::stop_token stop) {
  while (!stop.stop_requested()) {
    if (settings_.card.node_id.empty()) {
      (void)co_await changed_.wait({.stop = stop});
      continue;
    }
    auto made = co_await connect(address, Purpose::kCalled, io::Deadline::in(loop_, settings_.handshake, stop));
    if (made.ok() && !stop.stop_requested()) {
      const std::stop_callback end(stop, [&] { (*made)->session->close({}); });
      co_await carry(*made);
    }
    (void)co_await io::sleep_for(loop_, pause_after(2, rng_), stop);
  }
}

ConnectionPtr Mesh::server(std::string_view server_id) const {
  for (const ConnectionPtr& connection : servers()) {
    if (connection->peer.card.server_id == server_id) return connection;
  }
  return nullptr;
}

std::vector<ConnectionPtr> Mesh::servers() const {
  std::vector<ConnectionPtr> out;
  if (one_ != nullptr && one_->session->open_for_use()) out.push_back(one_);
  for (const auto& [address, held] : held_) {
    if (held->connection != nullptr && held->connection->session->open_for_use()) out.push_back(held->connection);
  }
  return out;
}

ConnectionPtr Mesh::node(std::string_view node_id) const {
  const auto found = nodes_.find(node_id);
  return found == nodes_.end() ? nullptr : found->second;
}

io::Task<void> Mesh::stop() {
  scope_.request_stop();
  for (const auto& [number, connection] : std::map(sessions_)) connection->session->close({});
  co_await scope_.join();
  held_.clear();
  nodes_.clear();
}

}  // namespace steppe::mesh
