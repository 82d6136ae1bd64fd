#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// The rows of the registry for roles, auth methods, binding rules and `login`.
std::vector<Command> login_commands();

// Prints the token that an answer holds.
int print_token(Context& context, const Flags& flags, const std::string& body);

}  // namespace steppe::cli
