#pragma once

#include <string>
#include <vector>

namespace steppe::model {

// Returns the arguments that run a dump or load script in a task. A pipeline fails if any of its commands does, provided
// that the task's /bin/sh has pipefail or the task has bash.
std::vector<std::string> dump_command(const std::string& script);

}  // namespace steppe::model
