#pragma once

#include "agent/main/settings.h"

namespace steppe::agent {

// Keeps jobs off the agent's ports, and with ACLs off those of the host's programs, except for the client option
// `port.allowlist`. It reads the ports, roles and options of `settings`. kInvalid: that option is malformed.
Result<> protect_own_ports(Settings& settings);

}  // namespace steppe::agent
