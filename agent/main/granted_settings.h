#pragma once

#include "agent/config/agent_config.h"
#include "agent/main/settings.h"
#include "agent/schema/enrollment.pb.h"

// What the servers have granted to a member overrides its configuration: its name, its pool, and a role that an operator
// has assigned.
namespace steppe::agent {

// (blocks) Applies the grant in the data directory, if there is one. Refuses a configuration that would run an enrolled
// agent without TLS and ACLs.
Result<> apply_grant(config::AgentConfig& config);

// False: the agent has to read its configuration again.
bool runs_as_granted(const Settings& settings, const schema::EnrollGrant& grant);

// (blocks) Deletes the log and the keys of a server that was demoted. May be repeated.
Result<> drop_server_data(const Settings& settings);

}  // namespace steppe::agent
