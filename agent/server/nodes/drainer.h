#pragma once

#include <optional>

#include "agent/server/core/core.h"
#include "agent/server/nodes/drain_rules.h"

namespace steppe::server {

// Empties draining nodes, as fast as drain_rules.h allows, and ends their drain. advance() is the leader's.
class Drainer {
 public:
  explicit Drainer(Core& core) : core_(core) {}

  // A node changed. Told also while another server leads: since when the node drains is known only by who saw it begin.
  void note_node(const state::Snapshot& snapshot, const NodeId& id);
  // An alloc of a job that has allocs on a draining node changed.
  void note_alloc();
  void restore(const state::Snapshot& snapshot);
  io::Task<endpoint::Outcome<>> advance(DutyPass& pass);

 private:
  void plan_step();
  Duration pause() const;
  io::Task<endpoint::Outcome<>> step();
  io::Task<endpoint::Outcome<>> finish(NodeId node);

  Core& core_;
  std::optional<MonoTime> step_at_;
  DrainClock clock_;
  std::optional<MonoTime> deadline_;
  std::optional<MonoTime> moved_at_;
  MonoTime led_since_;
};

}  // namespace steppe::server
