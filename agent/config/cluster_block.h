#pragma once

#include "agent/config/agent_config.h"
#include "init/base/result.h"

// The `cluster` block: the agent gets its certificates from its cluster.
namespace steppe::config {

Result<> check_cluster(const AgentConfig& config, bool dev);

// Turns on what the block implies: ACLs and strict introductions, except while tls.rpc_upgrade_mode migrates a cluster.
void apply_cluster(AgentConfig& config);

}  // namespace steppe::config
