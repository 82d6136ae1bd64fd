// Has the Pool's relays: connections that carry only the ingress's traffic, so that a full one delays no heartbeat and
// no entry of the log (decision 0586). A relay is made for the first call that needs it, and closed when it is unused.
//
//   the caller is               it gets its relay by
//   a client, or a server       dialling that server again
//   a server that calls a node  a channel over the node's first connection, upon which the node dials
#include <format>

#include "agent/cluster/connections/pool.h"

namespace steppe::connections {
namespace {

constexpr Duration kRelaySetUpLimit = std::chrono::seconds(8), kRelayDialLimit = std::chrono::seconds(30);
constexpr Duration kQuietRelay = std::chrono::seconds(3);
constexpr size_t kMaxFailureBytes = 200;

using Opened = endpoint::Outcome<std::unique_ptr<endpoint::Stream>>;

// A NAT that has forgotten a connection may drop its packets in silence. A full link still delivers some.
io::Task<void> close_if_silent(io::Loop& loop, std::shared_ptr<rpc::Session> session, std::stop_token stop) {
  const MonoTime began = loop.now();
  const Result<> waited =
      co_await io::sleep_for(loop, kQuietRelay + 4 * session->counters().round_trip, std::move(stop));
  if (waited.ok() && session->last_heard() <= began) session->close({});
}

io::Task<Opened> open_watched(io::Loop& loop, ConnectionPtr relay, endpoint::Method method,
                              const endpoint::Message& request, endpoint::CallContext context) {
  io::Scope beside(loop);
  if (relay->since + kQuietRelay < loop.now()) beside.spawn(close_if_silent(loop, relay->session, beside.token()));
  Opened stream = co_await relay->caller->open(method, request, std::move(context));
  beside.request_stop();
  co_await beside.join();
  co_return stream;
}

}  // namespace

class Pool::RelayingCaller final : public endpoint::Caller {
 public:
  RelayingCaller(Pool& pool, std::shared_ptr<endpoint::Caller> usual, RelayPeer peer)
      : pool_(pool), usual_(std::move(usual)), peer_(std::move(peer)) {}

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method method,
                                                                       const endpoint::Message& request,
                                                                       endpoint::CallContext context) override {
    return usual_->call(method, request, std::move(context));
  }

  io::Task<Opened> open(endpoint::Method method, const endpoint::Message& request,
                        endpoint::CallContext context) override {
    if (method == endpoint::Method::kIngressRelay || method == endpoint::Method::kAllocationsRelay)
      return open_by_relay(method, request, std::move(context));
    return usual_->open(method, request, std::move(context));
  }

 private:
  // The stream has carried nothing yet, so a relay that turns out to be dead is replaced once.
  io::Task<Opened> open_by_relay(endpoint::Method method, const endpoint::Message& request,
                                 endpoint::CallContext context) {
    for (bool is_first = true;; is_first = false) {
      const Result<ConnectionPtr> relay = co_await pool_.relay_to(peer_);
      if (!relay.ok()) co_return endpoint::Failure(500, Code::kNotHere, relay.error().message());

      Opened stream = co_await open_watched(pool_.loop_, *relay, method, request, context);
      if (stream.ok() || (*relay)->session->open_for_use()) co_return stream;
      if (!is_first) co_return endpoint::Failure(500, Code::kNotHere, stream.error().message());
    }
  }

  Pool& pool_;
  const std::shared_ptr<endpoint::Caller> usual_;
  const RelayPeer peer_;
};

std::shared_ptr<endpoint::Caller> Pool::with_relay(std::shared_ptr<endpoint::Caller> usual, RelayPeer peer) {
  return std::make_shared<RelayingCaller>(*this, std::move(usual), std::move(peer));
}

ConnectionPtr Pool::open_relay(std::string_view id) const {
  const auto found = relays_.find(id);
  return found != relays_.end() && found->second->session->open_for_use() ? found->second : nullptr;
}

// Calls that come while one is being made share its result.
io::Task<Result<ConnectionPtr>> Pool::relay_to(RelayPeer peer) {
  const io::Deadline deadline = io::Deadline::in(loop_, kRelaySetUpLimit, scope_.token());
  if (open_relay(peer.id) == nullptr && relays_in_making_.insert(peer.id).second) {
    auto making = peer.dialled.empty() ? ask_for_relay(peer, deadline) : dial_relay(peer, deadline.stop);
    const Result<> made = co_await std::move(making);
    relays_in_making_.erase(peer.id);
    relays_changed_.pulse();
    if (!made.ok() && open_relay(peer.id) == nullptr) co_return made.error();
  }

  while (open_relay(peer.id) == nullptr && relays_in_making_.contains(peer.id))
    STEPPE_CO_TRY_VOID(co_await relays_changed_.wait(deadline));
  if (ConnectionPtr relay = open_relay(peer.id)) co_return relay;
  co_return Error(Code::kUnavailable, "there is no connection for relayed traffic");
}

io::Task<Result<>> Pool::dial_relay(RelayPeer server, std::stop_token stop) {
  ServerAddress address = one_address_;
  if (one_ == nullptr || one_->session != server.session) {
    STEPPE_CO_TRY(address, ServerAddress::parse(server.dialled, 4647));
  }

  STEPPE_CO_TRY(ConnectionPtr relay, co_await connect_in_region(address, Purpose::kRelayCalls, stop));
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the agent is stopping");
  scope_.spawn(carry_relay(server.id, std::move(relay)));
  co_await io::yield(loop_);  // It runs now.
  co_return Result<>();
}

// The node answers at once. When it has dialled, it sends why that has failed, or ends the channel.
io::Task<Result<>> Pool::ask_for_relay(RelayPeer node, io::Deadline deadline) {
  STEPPE_CO_TRY(const auto ask, co_await node.session->open(std::string(kRelayAsk), deadline));
  ask->finish();
  const uint64_t heard_before = node.session->counters().bytes_in;
  if (const auto receipt = co_await ask->receive(deadline); !receipt.ok()) {
    // The node may have gone to another server. Without this session, later calls look for it there.
    if (node.session->counters().bytes_in == heard_before) node.session->close({});
    co_return receipt.error();
  }

  STEPPE_CO_TRY(const std::optional<std::string> failure, co_await ask->receive(deadline));
  if (failure) co_return Error(Code::kUnavailable, failure->substr(0, kMaxFailureBytes));
  co_return Result<>();
}

io::Task<void> Pool::offer_relay(std::string server_id, std::unique_ptr<rpc::Channel> ask) {
  const io::Deadline deadline = io::Deadline::in(loop_, kRelayDialLimit, scope_.token());
  if (!(co_await ask->send("", deadline)).ok()) co_return;

  const auto [asker, misplaced] = misplaced_relay_;
  Result<ConnectionPtr> relay = misplaced;
  if (misplaced == nullptr || asker != server_id || !misplaced->session->open_for_use()) {
    const ServerAddress address = one_address_;
    relay = co_await connect_in_region(address, Purpose::kRelayCalled, deadline.stop);
    if (deadline.stop.stop_requested()) co_return;
    if (relay.ok()) scope_.spawn(carry_offered_relay(*relay));
  }

  std::string failure = relay.ok() ? "" : relay.error().message();
  if (relay.ok() && (*relay)->peer.card.server_id != server_id) {
    misplaced_relay_ = {server_id, *relay};
    failure = std::format("the node's relay ends at {}", (*relay)->peer.card.name);
  }
  if (!failure.empty()) (void)co_await ask->send(std::move(failure), deadline);
  ask->finish();
}

io::Task<void> Pool::carry_relay(std::string id, ConnectionPtr relay) {
  relays_[id] = relay;
  relays_changed_.pulse();
  co_await carry_tunnel(relay);
  if (const auto found = relays_.find(id); found != relays_.end() && found->second == relay) relays_.erase(found);
}

// What has broken the relay has probably broken the first connection too, which an edge node would notice much later.
io::Task<void> Pool::carry_offered_relay(ConnectionPtr relay) {
  co_await carry(relay);
  const bool is_suspect = one_ != nullptr && one_->session->last_heard() + kQuietRelay < loop_.now();
  if (is_suspect && !relay->session->closed_in_order() && settings_.card.edge_pings != Duration::zero()) redial();
}

}  // namespace steppe::connections
