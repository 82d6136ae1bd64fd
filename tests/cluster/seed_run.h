#pragma once

#include <cstdint>
#include <string>

#include "tests/cluster/world.h"

namespace steppe::cluster {

struct SeedReport {
  std::string violation;  // empty: all held
  std::string story;      // the last things that happened
  uint64_t trace = 0;     // equal for equal seeds
  uint64_t answered = 0;  // operations of users
  uint64_t uncertain = 0;
  uint64_t faults = 0;
  uint64_t tasks = 0;
  uint64_t seconds = 0;  // of simulated time
  uint64_t endpoints = 0;
};

// A whole cluster from a seed: 3 or 5 servers and a spare, clients with tasks, users and operators, and all that befalls them
// for a while (Faults). Then everything heals, and what waits has to finish. The rules: what users were answered about jobs
// is linearizable, whichever agent they asked; one leader a term, one cluster, one state on all servers; no alloc, no
// instance and no port twice; no node that was just heard of is lost; at the end everything runs that should, and nothing else.
// Then an operator replaces servers and restores snapshots, under the rules of operator.h.
SeedReport run_seed(const World::Options& options);

}  // namespace steppe::cluster
