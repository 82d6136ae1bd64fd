#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/harms.h"
#include "agent/server/keyring/members.h"
#include "agent/server/membership/replica.h"

// Takes a member, or its place as a server, away. All of this is for the leader.
namespace steppe::server {

// Returns 400 with one sentence if the cluster cannot do without this server.
endpoint::Outcome<> check_quorum_without(const std::vector<MemberHealth>& servers, const ServerInfo& leaving);
endpoint::Outcome<> check_departure(Replica& replica, const schema::ClusterMember& member);

// What jobs would lose with the member's nodes.
schema::Harms harms_of_departure(Core& core, const schema::ClusterMember& member);

// Takes the member's server out of the Raft configuration. Requires Core::member_changes. A leader that is itself
// concerned hands over and fails with 500: the caller then repeats its request.
io::Task<endpoint::Outcome<>> release_seat(Replica& replica, schema::ClusterMember member);

// Releases its seat, removes the member and purges its nodes, unless its row says `replaced`. May be repeated.
io::Task<endpoint::Outcome<>> remove_member(Replica& replica, std::string id);

}  // namespace steppe::server
