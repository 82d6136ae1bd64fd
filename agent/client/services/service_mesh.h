#pragma once

#include <string>

#include "agent/client/network/transparent_proxy.h"
#include "agent/schema/connect.pb.h"
#include "init/io/wait.h"

namespace steppe::client {

// What a Connect sidecar needs of the cluster. Loop thread only.
class ServiceMesh {
 public:
  virtual ~ServiceMesh() = default;

  // A new key, and the servers' certificate for it.
  virtual io::Task<Result<schema::SidecarIdentity>> sign_sidecar(std::string alloc_id, std::string service,
                                                                 std::stop_token stop) = 0;
  // Adds what the catalogue says to `routes`, once its index has passed `seen` or at the deadline. Returns that index.
  virtual io::Task<Result<uint64_t>> route_sidecar(schema::SidecarRoutes& routes, uint64_t seen,
                                                   io::Deadline deadline) = 0;
  // In the network namespace of that allocation's group.
  virtual io::Task<Result<>> intercept(std::string alloc_id, network::Interception rules) = 0;
};

}  // namespace steppe::client
