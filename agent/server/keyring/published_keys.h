#pragma once

#include <optional>
#include <vector>

#include "agent/server/core/core.h"
#include "agent/server/keyring/keyring.h"

namespace steppe::schema {
class JsonWebKeySet;
}

// The key set for verifiers outside the cluster. It holds only keys that sign for them: some verifiers fail at a kind of
// key that they do not know, and Google Cloud takes at most eight keys.
namespace steppe::server {

// The algorithm of identities for others: RS256, or else EdDSA.
bool signs_by_rsa(const Core& core);

schema::JsonWebKeySet published_keys(const std::vector<RootKey>& keys, bool by_rsa);

// Returns the write that withdraws one of `keys`, which are ordered by age, if it has left no token that still counts.
// It may read every allocation.
std::optional<schema::ItemWrite> next_withdrawal(const std::vector<RootKey>& keys, const state::Snapshot& snapshot,
                                                 WallTime now);

}  // namespace steppe::server
