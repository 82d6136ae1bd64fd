#pragma once

#include <functional>
#include <string_view>

#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// Adds what a drain of the node would leave behind or interrupt, for the namespaces that `may_read` accepts. Pure.
void add_drain_warnings(const state::Snapshot& snapshot, const state::NodeView& node,
                        const std::function<bool(std::string_view)>& may_read, schema::HomeListReply& reply);

}  // namespace steppe::server
