#pragma once

#include "agent/main/settings.h"
#include "init/base/log.h"

namespace steppe::agent {

// (blocks) Runs the node's migrations, and adds the settings that those have left in its state directory. A failure is
// logged, since the agent must still take over its tasks.
void migrate_node(Settings& settings, const log::Logger& logger);

}  // namespace steppe::agent
