#pragma once

#include <string>
#include <string_view>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

// Drains as nodes and people see them: what one waits for, a node that drains itself as its agent ends, and the tokens by
// which ephemeral disks follow their allocs.
namespace steppe::schema {
class LogNodeDrain;
}

namespace steppe::server {

// Node.DrainStatus and Node.DrainSelf.
class NodeDrains {
 public:
  explicit NodeDrains(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done status(const schema::NodeSpecificRequest& request, const endpoint::Call& call,
              schema::NodeDrainStatusReply& reply);
  Done drain_self(const schema::NodeDrainSelfRequest& request, const endpoint::Call& call,
                  schema::NodeDrainStatusReply& reply);
  Done begin(const schema::NodeDrainSelfRequest& request, NodeId id);

  Core& core_;
};

// One that ends the node's drain, with this event, until a strategy is put into it.
schema::LogNodeDrain drain_command(const Core& core, const NodeId& node, std::string message);

// The node's agent has started: a drain that it began at its last end is over, and the node eligible as it was.
io::Task<endpoint::Outcome<>> end_shutdown_drain(Core& core, NodeId node);
// An operator says how the node is to be: that holds when its agent is back, too.
io::Task<endpoint::Outcome<>> forget_shutdown_drain(Core& core, NodeId node);

// What the node with this secret asks of whoever wants the ephemeral disk of its alloc.
std::string disk_token(const std::string& node_secret, std::string_view alloc_id);
// The token with which `alloc` fetches the disk of the one before it from another node. Empty: it is to fetch none.
std::string disk_token_for(const state::Snapshot& snapshot, const state::AllocView& alloc);

}  // namespace steppe::server
