#pragma once

#include <map>

#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

class Client;

// The methods NodeMeta.*. Loop thread of the client, which outlives it.
class NodeMeta {
 public:
  explicit NodeMeta(Client& client) : client_(client) {}
  void serve(endpoint::Dispatcher& dispatcher);

 private:
  io::Task<endpoint::Outcome<>> apply(const schema::NodeMetaApplyRequest& request, schema::NodeMetaReply& reply);
  endpoint::Outcome<> show(schema::NodeMetaReply& reply);

  Client& client_;
  std::map<std::string, MonoTime> set_at_;  // when each key was last set directly
};

}  // namespace steppe::client
