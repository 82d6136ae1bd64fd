#pragma once

#include "agent/client/client.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/fetch/hub/lookup_child.h"

namespace steppe::client {

// Tells the leader which files a model has, since a node has the route to the Hub or its mirror. It outlives its calls.
// Loop thread of the client.
class ModelEndpoint {
 public:
  ModelEndpoint(Client& client, hub::LookupSettings settings)
      : client_(client), settings_(std::move(settings)), turns_(client.loop(), kMaxLookups) {}

  void serve(endpoint::Dispatcher& dispatcher);

 private:
  static constexpr size_t kMaxLookups = 4;  // at once; the others wait

  io::Task<endpoint::Outcome<>> look_up(const schema::ModelLookupRequest& request, const endpoint::Call& call,
                                        schema::ModelLookupReply& reply);

  Client& client_;
  const hub::LookupSettings settings_;
  io::Permits turns_;
};

}  // namespace steppe::client
