#pragma once

#include "tests/cluster/mutants.h"

namespace steppe::cluster {

bool is_fleet_mutant(Mutant mutant);
// From now on, the functions that this program links in place of the product's have this bug.
void link_fleet_mutant(Mutant mutant);

}  // namespace steppe::cluster
