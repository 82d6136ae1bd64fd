#pragma once

#include <optional>
#include <string_view>

#include "agent/schema/services.pb.h"
#include "agent/state/item_kinds.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

inline constexpr std::string_view kServiceItems = state::declared_kind("services");  // ServiceSet
inline constexpr std::string_view kIntentionItems = state::declared_kind("intention");  // Intention

// What a node has last reported under that id, with the row's indexes.
std::optional<schema::ServiceSet> stored_services(const state::Snapshot& snapshot, std::string_view id);
// Whether the id is that of an allocation that should run and does, or of a service from outside whose node exists.
bool has_owner(const state::Snapshot& snapshot, std::string_view id);

}  // namespace steppe::server
