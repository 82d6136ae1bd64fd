#pragma once

#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/core.h"
#include "agent/state/item_kinds.h"

// Join tokens. The state has only the digest of each one's secret.
namespace steppe::server {

inline constexpr std::string_view kJoinTokenItems = state::declared_kind("join_token");  // JoinTokenRecord by id

std::vector<schema::JoinTokenRecord> join_tokens(const state::Snapshot& snapshot);

// Also deletes tokens that have been expired for a day.
io::Task<endpoint::Outcome<schema::JoinTokenReply>> create_join_token(Core& core, schema::JoinTokenRequest request);
io::Task<endpoint::Outcome<uint64_t>> revoke_join_token(Core& core, std::string id);

// 403 with the reason unless the token admits an agent in this role now.
endpoint::Outcome<> check_join_token(Core& core, std::string_view text, std::string_view role);

endpoint::Outcome<> check_agent_role(std::string_view role);

}  // namespace steppe::server
