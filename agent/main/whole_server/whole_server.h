#pragma once

#include <memory>
#include <string>

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/os/rollout/service.h"
#include "agent/server/membership/replica.h"
#include "init/io/stream.h"

namespace steppe::conditions {
class Monitor;
}

namespace steppe::agent {

// A replica with every subject that a server has. The agent and the simulation both get theirs from assemble_server(),
// so a new method or duty is added only there. Three things stay with the agent: network boot, the duty "authority", which
// reads the member's enrollment file, and the records of changes, which also get the agent's own calls. Loop thread only.
class WholeServer {
 public:
  // All references outlive the server. The replica's `find_service` is set already.
  struct Parts {
    server::Replica& replica;
    connections::Pool& pool;
    endpoint::Dispatcher& dispatcher;
    endpoint::Caller& nodes;
    endpoint::Reach& reach;
    io::Network& network;
    std::string server_dir, images_dir;
    std::string exposure = {};  // for the Monitor
  };

  virtual ~WholeServer() = default;

  // Recovers the replica, and starts the duties.
  virtual io::Task<Result<>> start() = 0;
  // May be called whether or not start() has succeeded.
  virtual io::Task<void> stop() = 0;

  virtual conditions::Monitor& monitor() = 0;
  virtual rollout::Service& rollouts() = 0;
};

// Registers all methods with the dispatcher.
std::unique_ptr<WholeServer> assemble_server(WholeServer::Parts parts);

}  // namespace steppe::agent
