#pragma once

#include "tests/cluster/seed_run.h"

namespace steppe::cluster {

// A cluster whose tasks write records (ledger.h), while their owner works on them (data_owner.h) under all faults. The
// clients, their volumes and the mover are the product's. These hold:
//
//   - no copy has two writers
//   - every acknowledged record is on some disk
//   - a group that waits for its home never starts empty or outdated, and another does so only with a condition
//   - groups that share a volume start on one node and with all their volumes, also after a failover or a restore
//   - no copy or backup lacks more than the servers say
//   - every instance runs again after healing
SeedReport run_data_seed(World::Options options);

}  // namespace steppe::cluster
