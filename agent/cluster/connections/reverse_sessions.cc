// How a server calls a node, which can only dial. The node keeps one channel open, its door. A server that has a call for
// it begins a session inside that channel, with the roles turned, and the node opens the next door. So a node that nobody
// asks anything costs its server one connection and one session.
#include "agent/cluster/connections/edge_link.h"
#include "agent/cluster/connections/pool.h"
#include "agent/rpc/tunnel.h"

namespace steppe::connections {
namespace {

constexpr Duration kUnusedTunnel = std::chrono::minutes(1);

io::Address place_of(const std::string& address) { return io::Address::parse(address).value_or(io::Address()); }

rpc::SessionLimits tunnel_limits(const Card& node, EdgeEnd end) {
  return node.edge_pings == Duration::zero() ? rpc::SessionLimits() : edge_limits(node.edge_pings, end);
}

io::Task<void> close_when_unused(io::Loop& loop, rpc::Session& session, std::stop_token stop) {
  uint64_t calls = 0;
  while ((co_await io::sleep_for(loop, kUnusedTunnel, stop)).ok()) {
    const bool asked = std::exchange(calls, session.counters().channels) != session.counters().channels;
    if (!asked && session.channels() == 0) session.close();
  }
}

}  // namespace

io::Task<void> Pool::offer_doors(ConnectionPtr server, std::stop_token stop) {
  while (true) {
    auto door = co_await server->session->open(std::string(kDoor), {.stop = stop});
    if (!door.ok()) co_return;
    auto knock = co_await (*door)->receive({.stop = stop});
    if (!knock.ok() || !*knock) {
      // Another connection in this node's name has taken its place, or this one ends.
      if (!(co_await io::sleep_for(loop_, std::chrono::seconds(1), stop)).ok()) co_return;
      continue;
    }
    auto tunnel = rpc::make_tunnel(*std::move(door), place_of(server->address), **std::move(knock));
    scope_.spawn(carry(join_up(std::move(tunnel), server->peer, server->address, Ours::kDialled,
                               rpc::Session::Side::kServes, tunnel_limits(settings_.card, EdgeEnd::kNode))));
  }
}

void Pool::take_door(const Connection& from, std::unique_ptr<rpc::Channel> channel) {
  const std::string& node_id = from.peer.card.node_id;
  if (node_id.empty() || from.peer.role == endpoint::CertificateRole::kOtherRegion) return;
  // The connection before may be dead without our knowing.
  if (const auto at = nodes_.find(node_id); at != nodes_.end() && at->second->address != from.address) nodes_.erase(at);
  doors_[node_id] = {&from, std::move(channel)};
}

ConnectionPtr Pool::node(std::string_view node_id) {
  if (const auto at = nodes_.find(node_id); at != nodes_.end() && at->second->session->open_for_use())
    return at->second;
  const auto door = doors_.find(node_id);
  if (scope_.token().stop_requested()) return nullptr;
  if (door == doors_.end()) return open_relay(relay_key_of_node(node_id));
  const Connection& from = *door->second.from;
  auto tunnel = rpc::make_tunnel(std::move(door->second.channel), place_of(from.address));
  doors_.erase(door);
  ConnectionPtr connection = join_up(std::move(tunnel), from.peer, from.address, Ours::kCalled,
                                     rpc::Session::Side::kOpens, tunnel_limits(from.peer.card, EdgeEnd::kServer));
  nodes_[std::string(node_id)] = connection;
  scope_.spawn(carry_tunnel(connection));
  return connection;
}

io::Task<void> Pool::carry_tunnel(ConnectionPtr connection) {
  io::Scope beside(loop_);
  beside.spawn(close_when_unused(loop_, *connection->session, beside.token()));
  co_await carry(connection);
  beside.request_stop();
  co_await beside.join();
}

void Pool::forget_ways_over(const Connection& ended) {
  const std::string& node_id = ended.peer.card.node_id;
  if (const auto at = nodes_.find(node_id); at != nodes_.end() && at->second.get() == &ended) nodes_.erase(at);
  if (const auto at = doors_.find(node_id); at != doors_.end() && at->second.from == &ended) doors_.erase(at);
}

}  // namespace steppe::connections
