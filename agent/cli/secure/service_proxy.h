#pragma once

#include <string>

#include "agent/cli/core/context.h"

// Hands a command's proxy variables to the agent's systemd service, which inherits no environment. All of it blocks.
namespace steppe::cli {

bool names_proxy(const Environment& environment);

// Writes a drop-in to `directory`. The values may hold a password, so they go into a file that only its owner reads.
Result<> write_service_proxy(const std::string& directory, const Environment& environment);
Result<> remove_service_proxy(const std::string& directory);

}  // namespace steppe::cli
