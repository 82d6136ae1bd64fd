#include "agent/server/core/heartbeat_table.h"

#include <algorithm>

namespace steppe::server {

void HeartbeatTable::set(const NodeId& node, MonoTime at) {
  forget(node);
  due_.emplace(node, at);
  order_.insert({at.ns, node});
}

Duration HeartbeatTable::base_ttl(size_t nodes) const {
  const auto scaled = Duration(static_cast<int64_t>(static_cast<double>(nodes) / settings_.max_per_second * 1e9));
  return std::max(settings_.min_ttl, scaled);
}

Duration HeartbeatTable::reset(const NodeId& node, MonoTime now, Duration edge_pings) {
  const size_t nodes = due_.size() + (due_.contains(node) ? 0 : 1);
  const Duration base = base_ttl(nodes);
  const Duration jitter(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(base.count()))));
  const Duration ttl = std::max(base + jitter, 2 * edge_pings);
  set(node, now + ttl + settings_.grace + extra_grace_);
  return ttl;
}

void HeartbeatTable::give_time(const NodeId& node, MonoTime now, size_t nodes, Duration edge_pings) {
  const Duration usual = std::min(settings_.after_election, 2 * base_ttl(nodes) + 2 * settings_.grace);
  set(node, now + 2 * edge_pings + usual + extra_grace_);
}

void HeartbeatTable::forget(const NodeId& node) {
  const auto at = due_.find(node);
  if (at == due_.end()) return;
  order_.erase({at->second.ns, node});
  due_.erase(at);
}

void HeartbeatTable::clear() {
  due_.clear();
  order_.clear();
}

std::vector<NodeId> HeartbeatTable::expire(MonoTime now) {
  std::vector<NodeId> missed;
  while (!order_.empty() && order_.begin()->first <= now.ns) {
    missed.push_back(order_.begin()->second);
    forget(missed.back());
  }
  return missed;
}

std::optional<MonoTime> HeartbeatTable::next_deadline() const {
  if (order_.empty()) return std::nullopt;
  return MonoTime{order_.begin()->first};
}

}  // namespace steppe::server
