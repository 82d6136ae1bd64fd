#pragma once

#include <functional>
#include <string>

#include "agent/endpoint/identity.h"
#include "agent/server/services/key_draft.h"

// The verbs of Consul's transactions on keys. Pure.
namespace steppe::server {

// A policy grants a key as the variable path "kv:KEY" of the default namespace, which no variable can have.
bool allows_key(const endpoint::Identity& who, endpoint::VariableAccess access, std::string_view key);
// Does the same for a request that fails without the right.
bool demand_key(const endpoint::Identity& who, endpoint::VariableAccess access, std::string_view key);
// Notes that `hidden` was left out of the keys that start with `prefix`.
void note_hidden_key(const endpoint::Identity& who, endpoint::VariableAccess access, const std::string& prefix,
                     std::string_view hidden);

struct KeyRules {
  const endpoint::Identity& who;
  std::function<bool(const std::string& key)> in_lock_delay;
};

// Runs the operations in order. Those whose conditions fail are the reply's errors, and the draft is then empty. Bad
// input, a limit or a missing right fails the call.
endpoint::Outcome<> run_operations(const schema::KvTransactRequest& request, const KeyRules& rules, KeyDraft& draft,
                                   schema::KvTransactReply& reply);

}  // namespace steppe::server
