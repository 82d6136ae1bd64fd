#pragma once

#include <cstdint>
#include <vector>

#include "init/base/clock.h"
#include "init/base/ids.h"

namespace steppe::server {

// When each node was last heard. Dense arrays under an open-addressed index: the failure detector looks at every node four
// times a second, and a pointer to follow for each would be most of that work. Pure.
class HeardNodes {
 public:
  // A time before the one that is known changes nothing.
  void note(const NodeId& node, MonoTime at);
  bool contains(const NodeId& node) const { return index_[place_of(node)] != kNone; }
  const std::vector<NodeId>& nodes() const { return nodes_; }

  // Forgets the nodes that were last heard before `since`. Whether any came or went since the last sweep.
  bool sweep(MonoTime since);
  // All count as heard `pause` later, but not after `now`.
  void excuse(Duration pause, MonoTime now);

 private:
  static constexpr uint32_t kNone = UINT32_MAX;

  size_t place_of(const NodeId& node) const;
  void reindex();

  std::vector<NodeId> nodes_;
  std::vector<MonoTime> times_;
  std::vector<uint32_t> index_{kNone};  // a power of two long, at most half full
  bool came_ = false;
};

}  // namespace steppe::server
