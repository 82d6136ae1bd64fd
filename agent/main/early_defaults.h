#pragma once

#include "agent/main/settings.h"
#include "init/base/log.h"

namespace steppe::agent {

// A node that comes straight from a release before 0.2.0 keeps some of that release's defaults. Its first start lists
// them in the file "early-defaults" of the state directory, which is empty on any other node. The owner may delete lines:
//
//   env NAME     tasks get this variable of the agent, although the cluster has ACLs
//   log-timing   an edge node writes and forwards its tasks' output at once
//
// Applies that file to `settings`. Call it before the client writes to its state directory. Blocks.
void keep_early_defaults(Settings& settings, const log::Logger& logger);

}  // namespace steppe::agent
