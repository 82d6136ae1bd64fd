#pragma once

#include <optional>
#include <string>

#include "agent/endpoint/failure.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/core.h"
#include "agent/state/item_kinds.h"

// Members: the agents that get their certificates from the cluster. A client registers its node by its member's secret,
// which ties the two together: purging the node ends the membership. A removed member keeps its row, or its voucher
// would bring it back.
namespace steppe::server {

inline constexpr std::string_view kMemberItems = state::declared_kind("member");  // ClusterMember by member_id()
inline constexpr std::string_view kByMember = "member:";  // with the secret, in the place of an introduction token

std::string member_id(std::string_view secret);

struct StoredMember {
  schema::ClusterMember row;
  uint64_t index = 0;  // 0: there is none
};
StoredMember find_member(const state::Snapshot& snapshot, std::string_view id);
std::vector<StoredMember> present_members(const state::Snapshot& snapshot);
// Fails if the row has changed since it was read. Gives the index.
io::Task<endpoint::Outcome<uint64_t>> store_member(Core& core, StoredMember member);

endpoint::Failure not_a_member();
io::Task<endpoint::Outcome<>> bind_member(Core& core, std::string secret, std::string node_id);
io::Task<endpoint::Outcome<>> remove_members_of(Core& core, std::string node_id);

}  // namespace steppe::server
