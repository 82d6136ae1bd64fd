#pragma once

#include <memory>

#include "agent/endpoint/caller.h"
#include "tests/cluster/mutants.h"

namespace steppe::cluster {

// Whether it is one that run_steady_seed() finds.
bool is_service_mutant(Mutant mutant);
// The servers as a client sees them when they have that bug. `servers` outlives the result.
std::unique_ptr<endpoint::Caller> plant_in_catalog(Mutant mutant, endpoint::Caller& servers);

}  // namespace steppe::cluster
