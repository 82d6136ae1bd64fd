#pragma once

#include <string>

#include "init/base/log.h"
#include "init/base/result.h"
#include "init/io/wait.h"

namespace steppe::machine_api {

// Takes the administrator's token out of the applied document. The agent's enrollment must exist, which keeps the token
// until the cluster has stored it. kUnavailable while the document is on trial. Blocks.
Result<> remove_first_token(const std::string& root);

// Tries that until it succeeds.
io::Task<void> retire_first_token(io::Loop& loop, log::Logger logger, std::stop_token stop);

// Refuses to keep the applied document for an empty state partition, if it can neither create a cluster nor join one:
// the agent would never start. Blocks.
Result<> check_starts_without_state(const std::string& root);

}  // namespace steppe::machine_api
