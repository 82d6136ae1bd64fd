#pragma once

#include <optional>
#include <string_view>

#include "agent/schema/services.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// What a node has last reported under that id, with the row's indexes.
std::optional<schema::ServiceSet> stored_services(const state::Snapshot& snapshot, std::string_view id);
// Whether the id is that of an allocation that should run and does, or of a service from outside whose node exists.
bool has_owner(const state::Snapshot& snapshot, std::string_view id);

}  // namespace steppe::server
