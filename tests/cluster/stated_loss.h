#pragma once

#include <string>

#include "agent/volumes/sets/data_set.h"
#include "tests/cluster/sim_restic.h"
#include "tests/cluster/twin_volumes.h"

namespace steppe::cluster {

// Compares what the servers say would be lost of the twin with the files of its copy, which is on the machine
// `copy_node`, and of its backup. Says what is wrong, or nothing.
std::string understated_loss(const state::Snapshot& snapshot, const volumes::DataSet& set, const TwinVolumes& twins,
                             const std::string& copy_node, const SimRestic& restic);

}  // namespace steppe::cluster
