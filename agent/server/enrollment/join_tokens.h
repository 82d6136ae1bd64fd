#pragma once

#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"

// Join tokens. The state has only the digest of each one's secret.
namespace steppe::server {

std::vector<schema::JoinTokenRecord> join_tokens(const state::Snapshot& snapshot);

// Reads the other tokens only when there are 10,000, to delete those that have expired.
io::Task<endpoint::Outcome<schema::JoinTokenReply>> create_join_token(Core& core, schema::JoinTokenRequest request);
io::Task<endpoint::Outcome<uint64_t>> revoke_join_token(Core& core, std::string id);

// 403 with the reason unless the token admits an agent in this role now. Its uses are not looked at.
endpoint::Outcome<schema::JoinTokenRecord> check_join_token(Core& core, std::string_view text, std::string_view role);
// Also true of one that has expired or is used up.
bool is_known_join_token(Core& core, std::string_view text);
// Counts a use in `batch`. 403 if none is left.
endpoint::Outcome<> spend_join_token(schema::JoinTokenRecord token, ItemBatch& batch);
void erase_expired_tokens(const state::Snapshot& snapshot, WallTime before, ItemBatch& batch);

endpoint::Outcome<> check_agent_role(std::string_view role);
// These two accept an empty text.
endpoint::Outcome<> check_member_name(std::string_view name);
endpoint::Outcome<> check_member_pool(std::string_view pool);

}  // namespace steppe::server
