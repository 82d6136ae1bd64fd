#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "agent/schema/sessions.pb.h"
#include "agent/server/keyring/keyring.h"

// The rows of the key-value store beside the keys themselves (tables::kKeys).
namespace steppe::server {

// With its framing, an answer must fit one message between agents (rpc::SessionLimits).
inline constexpr size_t kLargestKvReply = 7 << 20;

// A key without its value, which needs no root key.
schema::KvPair describe_key(const state::ItemView& item);
// kUnavailable while this server lacks the root key.
Result<schema::KvPair> open_key(Keyring& keyring, const state::ItemView& item);

// What a name in a URL means: itself if something is stored under it, and otherwise the name without its leading and
// doubled slashes.
enum class KeyMatch : uint8_t { kExact, kPrefix };
std::string key_of_url(const state::Snapshot& snapshot, const std::string& name, KeyMatch match);

std::optional<schema::KvSession> stored_session(const state::Snapshot& snapshot, std::string_view id);
// Absent also for one that has ended.
std::optional<schema::KvSession> live_session(const state::Snapshot& snapshot, std::string_view id);

}  // namespace steppe::server
