#pragma once

#include <set>
#include <vector>

#include "agent/server/volumes/volume_context.h"

// The rows about volumes that follow from other rows. Each function gives the writes that would bring them up to date.
namespace steppe::server {

struct Touched {
// Takes over what a pass could not finish.
  void merge(Touched other);

  bool everything = false;  // by a leader that has seen nothing yet
  std::set<std::string> nodes = {};
  std::set<AllocId> new_allocs = {};
  std::set<std::string> deleted_volumes = {};
  std::set<std::string> plugin_allocs = {};  // allocations of plugins that may have ended
};

// A host volume is ready while its node is heard and offers it. A group with a sticky volume has a claim for each
// allocation name that was placed, until its job is purged.
std::vector<schema::ItemWrite> host_volume_upkeep(const state::Snapshot& snapshot, const Touched& touched, Rng& rng);
// A plugin's instance goes with its allocation.
std::vector<schema::ItemWrite> plugin_upkeep(const state::Snapshot& snapshot, const Touched& touched);

}  // namespace steppe::server
