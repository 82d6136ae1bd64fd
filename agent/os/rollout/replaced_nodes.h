#pragma once

#include <optional>
#include <set>
#include <string>

#include "agent/state/snapshot.h"

namespace steppe::rollout {

// Knows the nodes that can never return, because another member has replaced theirs, as after a reset.
// It reads the members once, and only if a node is offline, so all calls must pass the same snapshot.
class ReplacedNodes {
 public:
  bool contains(const state::Snapshot& snapshot, const state::NodeView& node);

 private:
  std::optional<std::set<std::string>> ids_;
};

}  // namespace steppe::rollout
