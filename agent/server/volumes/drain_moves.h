#pragma once

#include <set>

#include "agent/server/volumes/volume_context.h"

namespace steppe::server {

// Begins the moves of the drains that take their data along. A group of volumes whose move fails is tried on a few
// other nodes, and then not until the drain is set again. Loop thread of the leader.
class DrainMoves {
 public:
  explicit DrainMoves(VolumeContext& context) : context_(context), core_(context.core) {}

  // The node is draining.
  void note(const NodeId& id);
  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<void> look_at(NodeId id, std::stop_token stop);

  VolumeContext& context_;
  Core& core_;
  std::set<NodeId> draining_;
  io::Event noted_{core_.loop};
};

}  // namespace steppe::server
