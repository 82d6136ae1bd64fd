#pragma once

#include <map>
#include <string>

#include "agent/config/agent_config.h"
#include "agent/main/settings.h"

namespace steppe::agent {

// The blocks consul, vault and service_catalog. After the places and the joins of `settings` are set.
Result<> read_service_settings(const config::AgentConfig& config,
                               const std::map<std::string, std::string, std::less<>>& environment, Settings& settings);

// Keeps this agent registered with a real Consul agent, where the others look for it. Returns at once without
// auto_advertise.
io::Task<void> advertise_to_consul(io::Loop& loop, io::Network& network, log::Logger logger, const Settings& settings,
                                   std::stop_token stop);

}  // namespace steppe::agent
