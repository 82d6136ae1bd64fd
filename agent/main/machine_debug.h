#pragma once

#include <memory>

#include "agent/endpoint/dispatcher.h"
#include "drivers/executor/host.h"
#include "init/base/log.h"

namespace steppe::agent {

struct MachineDebug {
  io::Loop& loop;
  log::Logger logger;
  std::shared_ptr<const executor::Host> host;
  bool allowed = false;  // there are ACLs, or the configuration says machine_debug = true
};

// The method Machine.Debug: a root shell from the task root, with the host's namespaces.
void serve_machine_debug(endpoint::Dispatcher& dispatcher, const MachineDebug& parts);

}  // namespace steppe::agent
