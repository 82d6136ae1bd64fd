#pragma once

#include "agent/endpoint/identity.h"
#include "agent/schema/changes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::changes {

// Says whether `reader`, who asks for the namespace `space` or for "*", may see a record. Removes what the reader may not.
//
//   a record                     needs
//   in a namespace               read-job there; for variables and keys also the right to list them
//   of a deleted namespace       a management token, also when a new one has its name
//   of a node's condition        node:read
//   of another condition         operator:read
//   any other                    a management token
bool show_to(const state::Snapshot& snapshot, const endpoint::Identity& reader, const std::string& space,
             schema::Change& change);

}  // namespace steppe::changes
