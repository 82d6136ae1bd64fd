#pragma once

#include <vector>

#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// Sets the reply's Held to what these homes have on the node, each piece once. Pure.
void set_held_data(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes, std::string_view node_id,
                   schema::HomeListReply& reply);

}  // namespace steppe::server
