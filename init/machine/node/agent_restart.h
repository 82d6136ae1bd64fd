#pragma once

#include "init/base/result.h"

namespace steppe::node {

// Asks the agent to exit. PID 1 starts it again, and its tasks keep running. Blocks briefly.
Result<> restart_agent();

}  // namespace steppe::node
