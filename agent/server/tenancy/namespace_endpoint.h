#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// The Namespace.* and Quota.* methods. Their writes go one at a time: a quota does not go while a namespace takes it.
class NamespaceEndpoint {
 public:
  explicit NamespaceEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  void reach_nodes_by(endpoint::Caller& nodes) { nodes_ = &nodes; }

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done list(const schema::NamespaceRequest& request, const Call& call, schema::NamespaceListReply& reply);
  Done get(const schema::NamespaceRequest& request, const Call& call, schema::SingleNamespaceReply& reply);
  Done upsert(const schema::NamespaceUpsertRequest& request, const Call& call, schema::GenericReply& reply);
  Done remove(const schema::DeleteByNameRequest& request, const Call& call, schema::GenericReply& reply);
  // Each of these two shows the quota or its usage, by the method that was called.
  Done list_quotas(const schema::QuotaRequest& request, const Call& call, schema::QuotaListReply& reply);
  Done get_quota(const schema::QuotaRequest& request, const Call& call, schema::SingleQuotaReply& reply);
  Done upsert_quota(const schema::QuotaUpsertRequest& request, const Call& call, schema::GenericReply& reply);
  Done remove_quota(const schema::DeleteByNameRequest& request, const Call& call, schema::GenericReply& reply);

  Core& core_;
  endpoint::Caller* nodes_ = nullptr;
  io::Permits writing_{core_.loop, 1};
};

}  // namespace steppe::server
