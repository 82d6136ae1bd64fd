#pragma once

#include <map>
#include <string>

#include "agent/config/agent_config.h"
#include "agent/main/settings.h"

namespace steppe::agent {

// The container and device plugins, bridges, CNI and host networks of a configuration. After settings.node is set.
Result<> read_container_settings(const config::AgentConfig& config,
                                 const std::map<std::string, std::string, std::less<>>& environment,
                                 Settings& settings);

}  // namespace steppe::agent
