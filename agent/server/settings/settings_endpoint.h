#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Cluster.GetSettings and Cluster.SetSettings, and the methods that each cover the settings of one subject. Lives as
// long as the dispatcher that it registered with.
class SettingsEndpoint {
 public:
  explicit SettingsEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  template <class Reply>
  Done get(const schema::EmptyRequest& request, const endpoint::Call& call, Reply& reply);
  template <class Request, class Reply>
  Done set(const Request& request, const endpoint::Call& call, Reply& reply);

  Core& core_;
};

}  // namespace steppe::server
