#pragma once

#include <memory>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Dynamic host volumes and CSI in one server: their methods, and the leader's duties. Loop thread.
class Volumes {
 public:
  explicit Volumes(Core& core);
  ~Volumes();

  void add_methods(endpoint::Dispatcher& dispatcher);
  // By what the leader calls nodes. It outlives this.
  void reach_nodes_by(endpoint::Caller& nodes);

  void lead();
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  io::Task<endpoint::Outcome<>> keep_up(DutyPass& pass);
  void note_alloc(const state::Snapshot& before, const state::Snapshot& after, const AllocId& id);
  void note_node(const state::NodeView& node);
  void note_all_nodes(const state::Snapshot& snapshot);
  void note_item(const state::Snapshot& before, const state::Snapshot& after, std::string_view key);

  struct Parts;
  Core& core_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace steppe::server
