#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/batcher.h"
#include "agent/server/core/core.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "init/io/wait.h"

namespace steppe::server {

// Signs workload identities for nodes, and shows everybody what verifies them.
class WorkloadEndpoint {
 public:
  explicit WorkloadEndpoint(Core& core);
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done sign(const schema::SignIdentitiesRequest& request, const Call& call, schema::SignIdentitiesReply& reply);
  Done check(const schema::CheckIdentityRequest& request, const Call& call, schema::CheckIdentityReply& reply);
  Done public_keys(const schema::EmptyRequest& request, const Call& call, schema::PublicKeysReply& reply);
  Done discovery(schema::OpenIdConfigurationReply& reply);
  io::Task<Result<std::string>> sign_claims(const google::protobuf::Message& claims, bool for_others);

  struct RsaOrder;
  io::Task<void> sign_on_pool(std::span<RsaOrder* const> orders);

  Core& core_;
  io::Permits signing_;
  Batcher<RsaOrder> rsa_orders_;
  RsaSigner rsa_;
};

}  // namespace steppe::server
