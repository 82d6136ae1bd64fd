#pragma once

#include <string>
#include <vector>

#include "init/base/clock.h"

namespace steppe::client {

// The `client.template` block of the agent's configuration.
struct TemplateRules {
  std::vector<std::string> denied_functions = {"executeTemplate", "plugin", "writeToFile"};  // `*` is any text
  bool host_files = false;  // disable_file_sandbox: `file` and `source` may name any file of the machine
  Duration wait{};          // the `wait.min` of templates that set none
  Duration least_wait{}, most_wait = Duration::max();  // wait_bounds
};

}  // namespace steppe::client
