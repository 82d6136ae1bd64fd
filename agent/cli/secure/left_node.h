#pragma once

#include "agent/cli/secure/local_agent.h"

// Volumes and homes belong to a node's id. A host that leaves with data is therefore the same node if it returns.
namespace steppe::cli {

// (blocks) Notes in the node's state which cluster it has left. Call it before that state is put aside.
Result<> mark_left_node(const CleanedHost& host, const schema::ClusterAuthority& cluster);

// (blocks) Gives a blank host the identity, volumes and homes with which it left `cluster`. False: it has none.
Result<bool> take_back_left_node(const LocalAgent& agent, const schema::ClusterAuthority& cluster);

}  // namespace steppe::cli
