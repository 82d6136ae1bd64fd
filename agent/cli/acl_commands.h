#pragma once

#include <string>
#include <vector>

#include "agent/cli/command.h"

namespace steppe::cli {

// The rows of the registry for roles, auth methods, binding rules and `login`.
std::vector<Command> login_commands();

// Prints the token that an answer holds.
int print_token(Context& context, const Flags& flags, const std::string& body);

io::Task<int> acl_policy_self(Context& context, const Flags& flags);
io::Task<int> acl_token_update(Context& context, const Flags& flags);

// Makes the machine's verbs go to the node of that name, id or beginning of an id.
io::Task<Result<>> aim_at_machine(Context& context, std::string node);

}  // namespace steppe::cli
