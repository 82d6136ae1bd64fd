#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

bool is_pool_name(std::string_view name);
// A pool comes into being with the first node that names it, or that is told to: this region is its own authority.
io::Task<endpoint::Outcome<>> make_pool(Core& core, std::string name);

// The NodePool.* methods: the places that a job may name.
class NodePoolEndpoint {
 public:
  explicit NodePoolEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done list(const schema::NodePoolRequest& request, const Call& call, schema::NodePoolListReply& reply);
  Done get(const schema::NodePoolRequest& request, const Call& call, schema::SingleNodePoolReply& reply);
  Done nodes(const schema::NodePoolRequest& request, const Call& call, schema::NodeListReply& reply);
  Done jobs(const schema::NodePoolRequest& request, const Call& call, schema::JobListReply& reply);
  Done upsert(const schema::NodePoolUpsertRequest& request, const Call& call, schema::GenericReply& reply);
  Done remove(const schema::NodePoolDeleteRequest& request, const Call& call, schema::GenericReply& reply);

  Core& core_;
};

}  // namespace steppe::server
