#pragma once

#include "agent/schema/log.pb.h"
#include "agent/state/snapshot.h"

// A cluster that restores its own snapshot keeps its access control, so that what was revoked since stays so. The leader
// edits the saved state before it goes into the log, so servers of every release restore the same. Pure.
namespace steppe::server {

// Returns the writes that give `saved` the tokens, policies, roles, auth methods, binding rules and intentions of
// `living`, with the root keys that open them.
schema::LogItems writes_to_keep_access(const state::Snapshot& living, const state::Snapshot& saved);

// Says whether one of those has changed between two states of a cluster.
bool access_has_changed(const state::Snapshot& before, const state::Snapshot& after);

}  // namespace steppe::server
