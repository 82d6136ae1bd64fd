#pragma once

#include <cstdint>

#include "agent/volumes/node_data.h"
#include "init/base/result.h"

namespace steppe::server {

// A move of a volume that has lost its files would let its job start empty on the target, with no condition.
// `listed_files` counts the volume's own directory too. Pure.
Result<> check_source_is_not_emptied(const state::Snapshot& snapshot, const schema::VolumeMove& move,
                                     uint64_t listed_files);

}  // namespace steppe::server
