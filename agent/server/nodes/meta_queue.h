#pragma once

#include <memory>
#include <set>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Keeps changes of meta for nodes that do not answer, and hands them over when those return. The node remains the owner
// of its meta: the scheduler sees a change once the node has reported it. Loop thread only.
class MetaQueue {
 public:
  explicit MetaQueue(Core& core) : core_(core) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  void reach_nodes_by(endpoint::Caller& nodes) { nodes_ = &nodes; }
  void lead();
  io::Task<void> stop();

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done add(const schema::NodeMetaApplyRequest& request, const endpoint::Call& call, schema::NodeMetaReply& reply);
  Done read(const schema::NodeMetaRequest& request, const endpoint::Call& call, schema::NodeMetaReply& reply);
  Done deliver_once(std::string node_id, std::stop_token stop);
  io::Task<void> deliver(std::string node_id, std::stop_token stop);
  io::Task<void> run(io::Scope& scope);

  Core& core_;
  endpoint::Caller* nodes_ = nullptr;
  std::unique_ptr<io::Scope> scope_;  // exists while this server leads
  io::Permits writing_{core_.loop, 1};
  io::Event added_{core_.loop};
  std::set<std::string> delivering_;
};

}  // namespace steppe::server
