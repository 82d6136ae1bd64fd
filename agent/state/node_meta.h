#pragma once

#include <map>
#include <string_view>

#include "agent/state/snapshot.h"

namespace steppe::state {

using NodeMeta = std::map<std::string_view, std::string_view>;  // valid as long as the snapshot

// A node's metadata, without decoding the rest of it.
NodeMeta meta_of(const Snapshot& snapshot, const NodeView& node);
// trait_of() of the nodes that have this number in the snapshot's column of traits.
std::string_view trait_text(const Snapshot& snapshot, uint32_t trait);

}  // namespace steppe::state
