#pragma once

#include <algorithm>
#include <memory>
#include <vector>

#include "agent/state/snapshot.h"

namespace steppe::overview {

// The nodes that are ready only by a restored state, until their heartbeats lapse.
struct Unheard {
  std::shared_ptr<const std::vector<NodeId>> suspects;  // sorted
  bool is_unjudged = false;  // The leader does not know yet whom it hears.

  bool has(const state::Snapshot& snapshot, const std::optional<state::NodeView>& node) const {
    return node && node->status() == state::NodeStatus::kReady && node->modify_index() <= snapshot.restored_index() &&
           (is_unjudged || std::ranges::binary_search(*suspects, node->id()));
  }
};

}  // namespace steppe::overview
