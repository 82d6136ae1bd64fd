#pragma once

#include <map>
#include <string>

#include "agent/client/ingress/instance_ways.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// By ingress::target_key(): whether the last visitor got an answer, by the way that the leader has chosen.
using Visits = std::map<std::string, bool>;

struct RelaySocketParts {
  const InstanceWays& ways;
  Rng& rng;
  const log::Logger& logger;
  Visits& visits;
};

// Keeps a Unix socket in `secrets` for each instance that the servers list, and carries Caddy's connections there. Only the
// task sees that folder, and no service's address can name a file (decision 0586). Returns when it is stopped.
io::Task<void> serve_relay_sockets(RelaySocketParts parts, std::string ingress_alloc_id, kernel::Beneath secrets,
                                   std::stop_token stop);

}  // namespace steppe::client
