#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Containers.GetSettings and Containers.SetSettings. Lives as long as the dispatcher that it registered with.
class ContainerSettings {
 public:
  explicit ContainerSettings(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  Done get(const schema::EmptyRequest& request, const endpoint::Call& call, schema::ContainerSettingsReply& reply);
  Done set(const schema::ContainerSettingsRequest& request, const endpoint::Call& call,
           schema::ContainerSettingsReply& reply);

  Core& core_;
};

}  // namespace steppe::server
