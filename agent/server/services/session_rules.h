#pragma once

#include <string>

#include "agent/server/services/key_draft.h"
#include "agent/services/catalog/catalog.h"

// What a session may be, when it is unhealthy, and what its end does to keys. The messages are Consul's. Pure.
namespace steppe::server {

Result<> validate_session(const schema::KvSession& session);
// Zero: it has none.
Duration ttl_of_session(const schema::KvSession& session);

// Fails if its node is gone, or one of its checks is critical or gone.
Result<> check_session_health(const schema::KvSession& session, const state::Snapshot& snapshot,
                              const catalog::Catalog& catalog);

// Releases or deletes the keys that it holds, and starts their lock delay. If they do not fit one log entry, the
// session stays as `ended` and this must be repeated.
Result<> end_session(const std::string& id, KeyDraft& draft);

}  // namespace steppe::server
