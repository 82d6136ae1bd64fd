#pragma once

#include "agent/volumes/node_data.h"
#include "init/base/result.h"

namespace steppe::server {

// A move of a volume that has lost its files would let its job start empty on the target, with no condition.
// `listed` is the source's answer, which counts the volume's own directory too. Pure.
Result<> check_source_is_not_emptied(const state::Snapshot& snapshot, const schema::VolumeMove& move,
                                     const schema::MoveAnswer& listed);

}  // namespace steppe::server
