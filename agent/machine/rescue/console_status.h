#pragma once

#include <string>

#include "agent/server/membership/replica.h"

namespace steppe::rescue {

// Holds what the agent knows outside its server.
struct AgentStatus {
  std::string name, region;
  std::string ui;  // is empty if no other computer reaches one
  std::string node_id;
  bool connected = false;  // The node's heartbeats arrive.
  std::vector<std::string> problems;
};

// Returns the answer to `status` (init/machine/console/agent_socket.h). `server` is null unless it is in a cluster.
// Anybody may look at a screen, so the conditions of jobs and other nodes are only counted.
std::string console_status(const AgentStatus& agent, server::Replica* server);

// Says what a recovery of the quorum would do, or why there must be none.
Result<std::string> recovery_plan(server::Replica& server);

}  // namespace steppe::rescue
