#pragma once

#include <string>

#include "agent/config/agent_config.h"

namespace steppe::config {

// What is wrong with a `mount` block of the client; "" when nothing is.
std::string fault_of_mount(const Client& client, const std::string& name, const NodeMount& mount);

}  // namespace steppe::config
