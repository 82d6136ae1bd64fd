#pragma once

#include <optional>
#include <string>

#include "agent/server/access/acl_records.h"

// These keep an owner from being locked out. They run on the leader, and their tokens include the secret.
namespace steppe::server {

// These two also serve a restore, where no server runs.
schema::ACLToken admin_token_of(std::string name, const Secret& secret, WallTime now);
Result<> put_admin_token(Keyring& keyring, const state::Snapshot& state, const schema::ACLToken& token,
                         ItemBatch& batch);

io::Task<endpoint::Outcome<schema::ACLToken>> create_admin_token(Core& core, std::string name);

// Returns the management token with this accessor, if there is one, before another cluster's snapshot replaces it.
std::optional<schema::ACLToken> token_to_keep(Core& core, std::string_view accessor);
// Stores it in the restored state, once that has a root key which this server can open. A failure is logged.
io::Task<void> keep_token(Core& core, schema::ACLToken token);

}  // namespace steppe::server
