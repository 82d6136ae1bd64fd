#pragma once

#include <functional>
#include <string_view>

#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// Adds what a drain of the node would leave behind or interrupt, for the namespaces that `may_read` accepts. Pure.
void add_drain_warnings(const state::Snapshot& snapshot, const state::NodeView& node,
                        const std::function<bool(std::string_view)>& may_read, schema::HomeListReply& reply);

// Adds the instances that could not start at their home if the node were in another pool. Pure.
void add_pool_warnings(const state::Snapshot& snapshot, const state::NodeView& node, std::string_view pool,
                       const std::function<bool(std::string_view)>& may_read, schema::HomeListReply& reply);

}  // namespace steppe::server
