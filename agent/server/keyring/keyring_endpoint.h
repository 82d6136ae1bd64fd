#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/keyring/keyring.h"

namespace steppe::server {

// Root keys for operators, and the tokens that bring nodes in.
class KeyringEndpoint {
 public:
  explicit KeyringEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done list(const schema::EmptyRequest& request, const Call& call, schema::KeyringListReply& reply);
  Done rotate(const schema::KeyringRotateRequest& request, const Call& call, schema::KeyringRotateReply& reply);
  Done remove(const schema::KeyringDeleteRequest& request, const Call& call, schema::GenericReply& reply);
  Done introduce(const schema::ClientIntroductionRequest& request, const Call& call,
                 schema::ClientIntroductionReply& reply);

  Core& core_;
};

}  // namespace steppe::server
