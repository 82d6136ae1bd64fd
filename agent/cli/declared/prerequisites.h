#pragma once

#include <set>
#include <string>

#include "agent/cli/declared/plan.h"

namespace steppe::cli::declared {

// What a plan needs and the cluster or the token lacks.
struct Prerequisites {
  std::set<SecretRef> variables;  // all that are missing, also for objects that do not change
  std::set<SecretRef> incomplete;  // those of their variables that exist, without the item
  bool change_lacks_secret = false;
  bool task_lacks_variable = false;  // of a job that changes
  std::set<std::string> rights, obstacles;  // a sentence each
};

// Collects them from the servers' verdicts.
Prerequisites prerequisites_of(const Session& session, const Plan& plan);

}  // namespace steppe::cli::declared
