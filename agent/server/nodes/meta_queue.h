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

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done add(const schema::NodeMetaApplyRequest& request, const endpoint::Call& call, schema::NodeMetaReply& reply);
  Done apply_many(const schema::NodesMetaRequest& request, const endpoint::Call& call, schema::NodesMetaReply& reply);
  Done add_many(const schema::NodesMetaRequest& request, const endpoint::Call& call, schema::NodesMetaReply& reply);
  Done read(const schema::NodeMetaRequest& request, const endpoint::Call& call, schema::NodeMetaReply& reply);
  Done deliver_once(std::string node_id, std::stop_token stop);
  io::Task<void> deliver(std::string node_id, std::stop_token stop);
  Done start_deliveries(DutyPass& pass);

  Core& core_;
  endpoint::Caller* nodes_ = nullptr;
  io::Permits writing_{core_.loop, 1};
  std::set<std::string> delivering_;
};

}  // namespace steppe::server
