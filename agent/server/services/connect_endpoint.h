#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/schema/services.pb.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Connect's authority, which is made at its first use and sealed like a variable, the intentions, and the names.
class ConnectEndpoint {
 public:
  explicit ConnectEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

  // As nodes copy them: without descriptions.
  schema::IntentionSet intentions(const state::Snapshot& snapshot) const;

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done list(const schema::IntentionListRequest& request, const Call& call, schema::IntentionListReply& reply);
  Done apply(const schema::IntentionWriteRequest& request, const Call& call, schema::GenericReply& reply);
  Done remove(const schema::IntentionWriteRequest& request, const Call& call, schema::GenericReply& reply);
  Done sign_for_node(const schema::ConnectSignRequest& request, const Call& call, schema::ConnectSignReply& reply);
  Done sign_for_token(const schema::ConnectSignRequest& request, const Call& call, schema::ConnectSignReply& reply);
  Done sign(const schema::ConnectSignRequest& request, const Call& call, schema::ConnectSignReply& reply);
  Done found_authority(const Call& call);
  Done claim(const std::string& service, std::string space);
  Done status(const schema::ConnectStatusRequest& request, const Call& call, schema::ConnectStatusReply& reply);
  Done change_authority(const schema::ConnectAuthorityRequest& request, const Call& call, schema::GenericReply& reply);
  Done bind_name(const schema::ConnectBindRequest& request, const Call& call, schema::GenericReply& reply);

  Core& core_;
};

uint64_t intentions_index(const state::Snapshot& snapshot);  // of all that an IntentionSet holds; never 0

}  // namespace steppe::server
