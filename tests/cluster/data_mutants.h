#pragma once

#include <memory>

#include "agent/endpoint/caller.h"
#include "tests/cluster/mutants.h"

namespace steppe::cluster {

// Whether it is one that run_data_seed() finds.
bool is_data_mutant(Mutant mutant);
// The servers as a client sees them when they have that bug. `servers` outlives the result.
std::unique_ptr<endpoint::Caller> plant_in_homes(Mutant mutant, endpoint::Caller& servers);

}  // namespace steppe::cluster
