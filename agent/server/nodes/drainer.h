#pragma once

#include <optional>

#include "agent/server/core/core.h"
#include "agent/server/nodes/drain_rules.h"

namespace steppe::server {

// Empties draining nodes, as fast as drain_rules.h allows, and ends their drain. run() is the leader's.
class Drainer {
 public:
  explicit Drainer(Core& core) : core_(core), changed_(core.loop) {}

  // A node changed. Told also while another server leads: since when the node drains is known only by who saw it begin.
  void note_node(const state::Snapshot& snapshot, const NodeId& id);
  // An alloc of a job that has allocs on a draining node changed.
  void note_alloc() {
    if (clock_.drains().empty()) return;
    pending_ = true;
    changed_.pulse();
  }
  void restore(const state::Snapshot& snapshot);
  io::Task<void> run(std::stop_token stop);

 private:
  Duration pause() const;
  io::Task<endpoint::Outcome<>> step();
  io::Task<endpoint::Outcome<>> finish(NodeId node);

  Core& core_;
  io::Event changed_;
  bool pending_ = false;
  DrainClock clock_;
  std::optional<MonoTime> deadline_;
  std::optional<MonoTime> moved_at_;
  MonoTime led_since_;
};

}  // namespace steppe::server
