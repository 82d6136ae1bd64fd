#pragma once

#include <optional>

#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::agent {

// If systemd is shutting the host down, asks it for the time that the tasks need to stop, and returns that time.
// Returns nothing if only the agent is being stopped.
io::Task<std::optional<Duration>> time_for_host_shutdown(io::Loop& loop, Duration max_kill_timeout);

}  // namespace steppe::agent
