#pragma once

#include <string>

#include "agent/main/settings.h"

namespace steppe::agent {

// Keeps jobs off the agent's ports, and with ACLs off those of the host's programs, except for the client option
// `port.allowlist`. It reads the ports, roles and options of `settings`. kInvalid: that option is malformed.
Result<> protect_own_ports(Settings& settings);

bool is_loopback(const std::string& address);

bool authenticates_api(const Settings& settings);
// A key keeps out other servers, but not clients and their calls.
bool authenticates_agents(const Settings& settings);

// What other hosts can do to this server, as a clause. Empty: nothing.
std::string exposure_of(const Settings& settings);

}  // namespace steppe::agent
