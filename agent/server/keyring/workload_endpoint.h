#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Signs workload identities for nodes, and shows everybody what verifies them.
class WorkloadEndpoint {
 public:
  explicit WorkloadEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done sign(const schema::SignIdentitiesRequest& request, const Call& call, schema::SignIdentitiesReply& reply);
  Done check(const schema::CheckIdentityRequest& request, const Call& call, schema::CheckIdentityReply& reply);
  Done public_keys(const schema::EmptyRequest& request, const Call& call, schema::PublicKeysReply& reply);
  Done discovery(schema::OpenIdConfigurationReply& reply);

  Core& core_;
};

}  // namespace steppe::server
