#pragma once

#include "agent/cli/core/host_cleanup.h"

namespace steppe::agent {

// Implements cli::HostCleanup.
Result<cli::CleanedHost> clean_host(const std::vector<std::string>& agent_arguments);

}  // namespace steppe::agent
