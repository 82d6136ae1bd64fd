#pragma once

#include "agent/endpoint/failure.h"
#include "agent/state/snapshot.h"

namespace steppe::schema {
class NodeSelector;
}

namespace steppe::server {

// Replaces each name and each prefix of an id by the node's whole id, which outlasts a renaming. Patterns stay. 400
// names a word that stands for no node, or for several. Pure.
endpoint::Outcome<> resolve_nodes(const state::Snapshot& snapshot, schema::NodeSelector& selector);

}  // namespace steppe::server
