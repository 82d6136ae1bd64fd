#pragma once

#include "agent/config/agent_config.h"
#include "agent/main/settings.h"

namespace steppe::agent {

// Sets which files of the host jobs may read, and which users of the host may read those of jobs. The settings of
// artifacts and drivers must have been read.
Result<> read_host_file_settings(const config::AgentConfig& config, Settings& settings);

// Lets other users at most pass through the data directory, and opens the allocations to client.alloc_dir_users.
// Only the users that the configuration names gain access.
Result<> restrict_data_directories(const Settings& settings);

}  // namespace steppe::agent
