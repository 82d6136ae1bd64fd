#pragma once

#include "agent/client/context/task_env.h"
#include "agent/main/settings.h"

namespace steppe::agent {

// What tasks, their templates and their ${...} see of the agent's environment.
struct TaskEnvironment {
  client::EnvMap variables;
  std::vector<std::string> withheld;  // the variables that `env.allowlist` would add or complete
};

// The first rule that applies to a variable decides. Pure.
//
//   in `env.denylist`               withheld
//   in `env.allowlist`              passed as it is. A pattern does not cover the names of the default denylist
//   with ACLs                       withheld, unless its name is known to be harmless
//   named like a credential         withheld, unless the node has its own `env.denylist`
//   otherwise                       passed without the users and passwords of URLs
TaskEnvironment task_environment(const Settings& settings);

}  // namespace steppe::agent
