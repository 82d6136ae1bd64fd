#pragma once

#include <functional>
#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::cli {

struct CleanedHost {
  std::string server_dir, state_dir, alloc_dir;
  std::vector<std::string> volumes;  // the paths of those that were kept
  std::function<Result<>()> drop_server_data;  // deletes the server's log and keys
};

// Ends the tasks and helper processes of the stopped agent that these arguments would start, and removes its mounts,
// bridges and firewall rules. It deletes no data, blocks, and may be repeated. The command line has no client's code, so
// main/ hands this in.
using HostCleanup = std::function<Result<CleanedHost>(const std::vector<std::string>& agent_arguments)>;

}  // namespace steppe::cli
