#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "init/base/clock.h"
#include "init/base/ids.h"
#include "init/base/rng.h"

namespace steppe::server {

// When each live node must be heard of again. Pure.
class HeartbeatTable {
 public:
  struct Settings {
    Duration min_ttl = std::chrono::seconds(10);
    Duration grace = std::chrono::seconds(10);
    double max_per_second = 50;  // heartbeats that the leader wants to receive in all
    Duration after_election = std::chrono::seconds(300);  // at most
  };

  HeartbeatTable(const Settings& settings, Rng& rng) : settings_(settings), rng_(rng) {}

  // The node was heard of: gives the TTL that it is told, max(min_ttl, nodes / max_per_second) plus as much again at random,
  // and expects it within that and the grace. An edge node gets at least twice its ping interval.
  Duration reset(const NodeId& node, MonoTime now, Duration edge_pings = {});
  // This server just became leader: the node may have been heard of by the one before, and has until the longest TTL that it
  // can have been given is over, with the grace and time to find its way here. `nodes`: how many there are.
  void give_time(const NodeId& node, MonoTime now, size_t nodes, Duration edge_pings = {});
  // For slow servers: added to the grace of the times that are given from now on.
  void set_extra_grace(Duration extra) { extra_grace_ = extra; }
  void set(const NodeId& node, MonoTime at);
  void forget(const NodeId& node);
  void clear();

  // Nodes whose time is over; they are forgotten.
  std::vector<NodeId> expire(MonoTime now);
  std::optional<MonoTime> next_deadline() const;
  bool knows(const NodeId& node) const { return due_.contains(node); }
  size_t size() const { return due_.size(); }

 private:
  Duration base_ttl(size_t nodes) const;

  Settings settings_;
  Rng& rng_;
  Duration extra_grace_{};
  std::map<NodeId, MonoTime> due_;
  std::set<std::pair<int64_t, NodeId>> order_;
};

}  // namespace steppe::server
