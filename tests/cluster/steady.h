#pragma once

#include "tests/cluster/seed_run.h"

namespace steppe::cluster {

// A cluster whose work does not change, under all faults that end no task. Its clients run the product's services,
// checks, templates and sidecar hooks. Once the jobs have settled, these hold at every look:
//
//   - each node's copy of the catalogue has every instance, and as passing
//   - no task starts or ends
//   - the rendered templates, and the sidecars' instances and intentions, stay as they are
//
// When all has healed, a changed key must reach every template: a node that only stands still does not pass.
SeedReport run_steady_seed(World::Options options);

}  // namespace steppe::cluster
