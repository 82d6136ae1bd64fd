#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Job.Devices and Job.Release. Loop thread only.
class ReleaseEndpoint {
 public:
  explicit ReleaseEndpoint(Core& core) : core_(core) {}

  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done devices(const schema::JobDevicesRequest& request, const endpoint::Call& call, schema::JobDevicesReply& reply);
  Done release(const schema::JobReleaseRequest& request, const endpoint::Call& call, schema::JobReleaseReply& reply);

  Core& core_;
};

}  // namespace steppe::server
