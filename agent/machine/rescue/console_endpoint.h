#pragma once

#include <functional>

#include "agent/endpoint/caller.h"
#include "agent/machine/rescue/console_status.h"

namespace steppe::rescue {

struct ConsoleParts {
  io::Loop& loop;
  io::Network& network;
  log::Logger logger;
  endpoint::Caller& cluster;
  server::Replica* server;  // is null on a client
  std::string data_dir;
  std::function<AgentStatus()> status;
  std::function<void(const Error& why)> start_again;
};

// Answers the machine's console until it is stopped (init/machine/console/agent_socket.h), or returns at once on a host
// without one. The console has checked the machine's setting and the recovery key. Main loop only.
io::Task<void> serve_console(ConsoleParts parts, std::stop_token stop);

}  // namespace steppe::rescue
