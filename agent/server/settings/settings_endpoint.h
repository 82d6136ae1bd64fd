#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/schema/operating.pb.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Cluster.GetSettings and Cluster.SetSettings. Lives as long as the dispatcher that it registered with.
class SettingsEndpoint {
 public:
  explicit SettingsEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done get(const schema::EmptyRequest& request, const endpoint::Call& call, schema::ClusterSettingsReply& reply);
  Done set(const schema::ClusterSettingsRequest& request, const endpoint::Call& call,
           schema::ClusterSettingsReply& reply);

  Core& core_;
};

}  // namespace steppe::server
