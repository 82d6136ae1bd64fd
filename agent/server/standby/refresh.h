#pragma once

#include "agent/server/standby/standby_link.h"
#include "agent/server/standby/standby_rules.h"

// The leader's work on one instance's standby copy. Each call records its result in the instance's row. Loop thread.
namespace steppe::server {

// Takes a moment of the home and makes it the complete copy of a node. The last complete copy stays until then.
// Requires Need::kRefresh.
StandbyLink::Done refresh_standby(const StandbyLink& link, const StandbyPlan& plan);

// Has all nodes delete their files of the instance, and erases its row once they have.
StandbyLink::Done delete_standby(const StandbyLink& link);

}  // namespace steppe::server
