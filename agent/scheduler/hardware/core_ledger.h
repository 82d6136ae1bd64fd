#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace steppe::schema {
class AllocatedResources;
class AllocatedTaskResources;
class Node;
}  // namespace steppe::schema

namespace steppe::scheduler {

// The reservable cores of one node, and which are held. As in job files, a core is one hardware thread.
class CoreLedger {
 public:
  explicit CoreLedger(const schema::Node& node);

  void hold(const schema::AllocatedResources& resources);
  void hold(const schema::AllocatedTaskResources& task);

  int64_t free_cores() const;
  // Returns the NUMA nodes that have both. The fullest comes first, so that room remains for large tasks.
  std::vector<uint64_t> numa_nodes_with_room(int64_t count, int64_t memory_mb) const;
  // Returns `count` cores in ascending order, all on `numa_node` if it is given, and otherwise on as few NUMA nodes as
  // possible. That many must be free.
  std::vector<uint64_t> pick(int64_t count, std::optional<uint64_t> numa_node) const;

  int64_t mhz(const std::vector<uint64_t>& cores) const;
  // The mean speed of the reservable cores: what a score reckons with.
  double mean_mhz() const;

 private:
  struct Core {
    int64_t mhz = 0;
    uint64_t numa_node = 0;
    uint64_t first_sibling = 0;
    bool efficiency = false;
    bool held = false;
  };

  std::map<uint64_t, int64_t> free_by_numa_node() const;

  std::map<uint64_t, Core> cores_;  // by id
  std::map<uint64_t, int64_t> free_memory_mb_;  // by NUMA node; empty if there is one, or the sizes are unknown
};

}  // namespace steppe::scheduler
