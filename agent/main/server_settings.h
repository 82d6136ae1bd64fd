#pragma once

#include <cstddef>

#include "agent/config/agent_config.h"

namespace steppe::server {
struct Settings;
}

namespace steppe::agent {

// num_schedulers, but no more than this machine has processors, or two.
size_t scheduler_workers(const config::Server& config);

// What the `server` block says of jobs, scheduling, garbage collection, events, search and identities. `config` is checked.
void apply_server_config(const config::Server& config, server::Settings& settings);

}  // namespace steppe::agent
