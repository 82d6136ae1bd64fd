#include "agent/server/membership/raft_lanes.h"

#include <format>

#include "agent/schema/cluster.pb.h"

namespace steppe::server {
namespace {

constexpr size_t kWaiting = 4096;  // messages to a member that does not take them; raft sends anew
constexpr Duration kOpening = std::chrono::seconds(2);  // until the channel has taken its first word

}  // namespace

struct RaftLanes::Lane {
  Lane(io::Loop& loop, raft::PeerId to) : to(to), waiting(loop, kWaiting) {}
  raft::PeerId to;
  io::Channel<std::string> waiting;
  std::unique_ptr<rpc::Channel> channel;
};

RaftLanes::RaftLanes(io::Loop& loop, connections::Pool& conn_pool, log::Logger logger, Members members)
    : loop_(loop), conn_pool_(conn_pool), logger_(std::move(logger)), members_(std::move(members)), scope_(loop) {
  conn_pool_.serve_raw(kChannel, [this](const connections::Peer& peer, std::unique_ptr<rpc::Channel> channel) {
    return receive(peer, std::move(channel));
  });
}

RaftLanes::~RaftLanes() = default;

void RaftLanes::attach(raft::Node& node, std::string cluster_id) {
  node_ = &node;
  cluster_id_ = std::move(cluster_id);
}

void RaftLanes::send(raft::PeerId to, std::string bytes) {
  if (node_ == nullptr || scope_.token().stop_requested()) return;
  std::shared_ptr<Lane>& lane = lanes_[to];
  if (lane == nullptr) {
    lane = std::make_shared<Lane>(loop_, to);
    scope_.spawn(drive(lane));
  }
  if (!lane->waiting.try_push(std::move(bytes))) ++dropped_;
}

io::Task<Result<>> RaftLanes::open(Lane& lane) {
  const ServerInfo* member = members_.by_raft_id(lane.to);
  if (member == nullptr) co_return Error(Code::kNotFound, std::format("raft member {} is not known", lane.to));
  const connections::ConnectionPtr connection = conn_pool_.server(member->id);
  if (connection == nullptr) co_return Error(Code::kUnavailable, std::format("no connection to {}", member->name));
  const io::Deadline soon = io::Deadline::in(loop_, conn_pool_.paced(kOpening), scope_.token());
  STEPPE_CO_TRY(std::unique_ptr<rpc::Channel> channel, co_await connection->session->open(kChannel, soon));
  schema::ServerRecord own;
  fill_record(members_.own(), own);
  STEPPE_CO_TRY_VOID(co_await channel->send(cluster_id_, soon));
  STEPPE_CO_TRY_VOID(co_await channel->send(own.SerializeAsString(), soon));
  lane.channel = std::move(channel);
  co_return Result<>();
}

io::Task<void> RaftLanes::drive(std::shared_ptr<Lane> lane) {
  while (true) {
    auto message = co_await lane->waiting.pop({.stop = scope_.token()});
    if (!message.ok()) break;
    Result<> sent;
    if (lane->channel == nullptr) sent = co_await open(*lane);
    if (sent.ok()) sent = co_await lane->channel->send(*std::move(message), {.stop = scope_.token()});
    if (sent.ok()) continue;
    lane->channel.reset();
    ++dropped_;
    if (scope_.token().stop_requested()) break;
    node_->peer_unreachable(lane->to);
  }
  lane->channel.reset();
}

io::Task<void> RaftLanes::receive(const connections::Peer& peer, std::unique_ptr<rpc::Channel> channel) {
  auto cluster = co_await channel->receive(io::Deadline::in(loop_, conn_pool_.paced(kOpening), channel->stop()));
  if (!cluster.ok() || !*cluster) co_return;
  if (node_ == nullptr || **cluster != cluster_id_) {
    logger_.warn("raft messages of another cluster are refused",
                 {{"server", peer.card.name}, {"cluster", (*cluster)->substr(0, 36)}, {"own", cluster_id_}});
    co_return;
  }
  auto greeting = co_await channel->receive(io::Deadline::in(loop_, conn_pool_.paced(kOpening), channel->stop()));
  if (!greeting.ok() || !*greeting) co_return;
  schema::ServerRecord record;
  const bool introduced = record.ParseFromString(**greeting) && record.id() == peer.card.server_id;
  if (node_ != nullptr && introduced) members_.met(server_info(record));
  // Cluster version 2's first programs do not introduce themselves: that was a message already.
  if (!introduced) deliver(peer, **std::move(greeting));
  while (true) {
    auto message = co_await channel->receive({.stop = channel->stop()});
    if (scope_.token().stop_requested()) co_return;
    if (!message.ok() || !*message) break;
    deliver(peer, **std::move(message));
  }

  // A program that ends cuts its connections. This peer lives and dials again, as after an authority's retirement.
  if (conn_pool_.closed_in_order(peer)) co_return;
  if (const ServerInfo* from = members_.by_server_id(peer.card.server_id); from != nullptr && node_ != nullptr)
    node_->peer_disconnected(from->raft_id);
}

void RaftLanes::deliver(const connections::Peer& peer, std::string message) {
  if (const ServerInfo* from = members_.by_server_id(peer.card.server_id); from != nullptr && node_ != nullptr)
    node_->receive(from->raft_id, std::move(message));
}

io::Task<void> RaftLanes::stop() {
  scope_.request_stop();
  for (const auto& [to, lane] : lanes_) lane->waiting.close();
  co_await scope_.join();
  lanes_.clear();
  node_ = nullptr;
}

}  // namespace steppe::server
