#pragma once

#include "agent/endpoint/data_rights.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/snapshot.h"

// Describes stored data for agent/endpoint/data_rights.h. Pure.
namespace steppe::server {

// `kind` is as a home names it. The node is the one that has the data, or is to get it.
endpoint::DataPiece data_piece(const state::Snapshot& snapshot, std::string_view space, const std::string& node_id,
                               std::string_view kind, const std::string& name);

// Tells whether what was made at this time belongs to a deleted namespace of that name, or to another cluster's.
bool predates_namespace(const state::Snapshot& snapshot, std::string_view space, int64_t unix_ns);

// Checks that the caller may put all volumes of a standby copy or a backup in place on the node.
endpoint::Outcome<> authorise_installation(const state::Snapshot& snapshot, const endpoint::Identity& who,
                                           std::string_view space, const schema::MomentManifest& moment,
                                           const std::string& node_id);

}  // namespace steppe::server
