#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "agent/scheduler/group_table.h"

// Judges the nodes for one instance of a group, given where the others are. How full a node is plays no part. Pure.
namespace steppe::rebalance {

// Lower is better in each part.
struct Cost {
  int64_t spread = 0;  // by the `spread` blocks
  int64_t peers = 0;  // the group's other instances on the node
  double affinity = 0;

  auto operator<=>(const Cost&) const = default;
};

// Returns "spread" or "affinity" if `to` is better than `from`, and else "". No part may get worse, except that `spread`
// blocks outrank `peers`.
//
// Each part is the change of a sum over the group, such as that of the squared counts on the nodes. A move lowers the
// sums (affinity, spread, peers) in lexicographic order. So no layout returns, and rebalancing ends.
std::string_view gain_of(const Cost& from, const Cost& to);

class Layout {
 public:
  // It begins without instances, and knows the table's feasible nodes and `occupied`. Nodes are ordinals.
  Layout(scheduler::Cluster& cluster, scheduler::GroupTable& table, std::vector<uint32_t> occupied);

  void add(uint32_t node, int64_t instances);
  // Of one more instance on the node.
  Cost cost_on(uint32_t node) const;

 private:
  struct Spreading {
    int64_t weight = 0;
    std::vector<size_t> share_of;  // by node
    std::vector<int64_t> excess;  // by share: its instances beyond its target, in hundredths
  };
  static Spreading spreading_of(scheduler::Cluster& cluster, const schema::Spread& spread, int64_t count,
                                const std::vector<uint32_t>& nodes);

  std::vector<int64_t> instances_;  // by node
  std::vector<double> affinity_;  // by node
  std::vector<Spreading> spreads_;
};

}  // namespace steppe::rebalance
