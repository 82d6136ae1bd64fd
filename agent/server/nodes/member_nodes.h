#pragma once

#include <optional>
#include <string>

#include "agent/schema/node.pb.h"
#include "agent/server/keyring/members.h"

// Ties nodes to members. A member's node has the member's name, pool and eligibility, whatever its agent says. All of this
// is for the leader, and does nothing for a node without a member.
namespace steppe::server {

std::optional<StoredMember> member_of_node(Core& core, const NodeId& id);

// Admits a registration as admit_node() does, records the node in its member, and corrects `node` by that record.
io::Task<endpoint::Outcome<>> admit_granted_node(Core& core, schema::Node& node, const std::string& token);

// Whether the node's member was removed, and no other has taken the node over.
bool lost_its_member(Core& core, const NodeId& id);

// Copies the node's pool, and an operator's decision about its eligibility, to its member.
io::Task<endpoint::Outcome<>> remember_in_member(Core& core, NodeId id);

// Gives the member's nodes its name and pool.
io::Task<endpoint::Outcome<>> align_member_nodes(Core& core, schema::ClusterMember member);

enum class NodeEnd : uint8_t { kPurged, kReplaced };
// A purge leaves the member of a server that is in the Raft configuration.
io::Task<endpoint::Outcome<>> remove_members_of(Core& core, NodeId id, NodeEnd end);

// Finds a running node whose member asked for `name` and got a unique one instead, and gives it `name`.
io::Task<endpoint::Outcome<>> pass_name_on(Core& core, std::string name, uint64_t created_after);

}  // namespace steppe::server
