#pragma once

#include <set>
#include <string>

#include "agent/server/volumes/volume_context.h"

namespace steppe::server {

// Makes rows for the dynamic volumes and the moves that nodes have and the servers lack, as after a restore, and
// corrects those that a restore has left wrong. A node's row only tells where to look: the node itself is asked.
// Loop thread of the leader.
class Adoption {
 public:
  explicit Adoption(VolumeContext& context) : context_(context), core_(context.core) {}

  void note(const NodeId& id);
  io::Task<endpoint::Outcome<>> adopt_noted(DutyPass& pass);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done look_at(NodeId id, std::stop_token stop);
  Done adopt_volume(const schema::Node& node, std::string key, std::stop_token stop);
  Done adopt_moves(std::string node_id, std::stop_token stop);
  Done repair_rows(std::string node_id, std::stop_token stop);

  VolumeContext& context_;
  Core& core_;
  std::set<NodeId> noted_;
};

}  // namespace steppe::server
