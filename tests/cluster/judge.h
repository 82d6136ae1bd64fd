#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/state/snapshot.h"
#include "tests/cluster/world.h"

namespace steppe::cluster {

// Looks at the servers while a run goes on and after it, and tells the world of what must not be.
class Judge {
 public:
  explicit Judge(World& world);
  ~Judge();
  Judge(const Judge&) = delete;

  // Until `over`.
  io::Task<void> watch();
  bool over = false;

  // What keeps a calm cluster from being at rest; empty: nothing. Then all servers hold the same state, every node is ready,
  // every job has what it asked for, and nothing else runs.
  std::string unrest();
  std::string unrest_of_servers();
  std::string unrest_of_nodes();
  uint64_t newest_index() const { return newest_ ? newest_.index() : 0; }  // of the state, on any server

 private:
  void look_at_servers();
  void look_at_state(const state::Snapshot& snapshot);
  void look_at_nodes(const state::Snapshot& snapshot);
  std::string unrest_of_work(const state::Snapshot& snapshot) const;
  std::string unrest_of_job(const state::Snapshot& snapshot, const state::JobView& job) const;
  std::string unrest_on_the_ground(const state::Snapshot& snapshot) const;

  World& world_;
  std::map<uint64_t, std::string> leaders_;  // by term
  std::map<uint64_t, uint64_t> digests_;  // of the state, by index
  std::map<std::string, bool> down_;  // nodes, as last seen
  std::set<std::string> ran_on_down_node_;  // allocs
  std::string cluster_id_;
  state::Snapshot newest_;
};

}  // namespace steppe::cluster
