#pragma once

#include <set>

#include "agent/server/core/core.h"

namespace steppe::server {

// Begins the moves of the drains that take their data along. A group of volumes whose move fails is tried on a few
// other nodes, and then not until the drain is set again. Loop thread of the leader.
class DrainMoves {
 public:
  explicit DrainMoves(Core& core) : core_(core) {}

  // The node is draining.
  void note(const NodeId& id);
  io::Task<endpoint::Outcome<>> advance(DutyPass& pass);

 private:
  io::Task<endpoint::Outcome<>> look_at(NodeId id, std::stop_token stop);

  Core& core_;
  std::set<NodeId> draining_;
};

}  // namespace steppe::server
