#pragma once

#include <stop_token>
#include <string>

#include "agent/endpoint/caller.h"
#include "init/base/log.h"
#include "init/base/secret.h"
#include "init/io/loop.h"

// An agent that leaves its cluster as it ends: `leave_on_terminate`, `leave_on_interrupt`, `client.drain_on_shutdown`.
namespace steppe::agent {

struct OwnDrain {
  std::string node_id;
  Secret node_secret;
  Duration deadline{};  // as the API has it: below zero all at once, zero none
  bool ignore_system_jobs = false;
};

// Has the node drained, and says what that waits for. Returns when the drain is over, when the servers do not answer for half a
// minute, a minute after the deadline, or when stopped.
io::Task<Result<>> drain_own_node(io::Loop& loop, endpoint::Caller& servers, log::Logger logger, OwnDrain drain,
                                  std::stop_token stop);

}  // namespace steppe::agent
